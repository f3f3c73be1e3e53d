//! `[channel.NAME]`: the ways to notify people, each with its own keys.

use std::path::PathBuf;
use std::time::Duration;

use monitoring::notify::model::{SecretSource, SmtpTls};
use serde::Deserialize;
use support::schema::keys::SchemaValue;
use support::schema::values::{duration, list};
use support::schema::{SchemaField, TableVariant, ValueKind, field, required, variant};

use crate::notify::model::AUDIENCE;

const SECRET: ValueKind = ValueKind::Checked(
    "the place of the secret: \"file:PATH\", \"env:NAME\", \"command:…\" (for `sh -c`) or \
     \"credential:NAME\" (of systemd)",
    // The text may be the secret itself, so the message does not repeat it.
    |text| SecretSource::parse(text).map(drop).ok_or("a secret does not belong in this file".into()),
);
const SECRET_OR_TEXT: ValueKind = ValueKind::Checked(
    "text, or its place: \"file:PATH\", \"env:NAME\", \"command:…\" or \"credential:NAME\"",
    |_| Ok(()),
);
const SERVER: ValueKind = ValueKind::Checked("https://…, or its place: \"file:PATH\"", |text| {
    let is_url = text.starts_with("http://") || text.starts_with("https://");
    if is_url || SecretSource::parse(text).is_some() { Ok(()) } else { Err("this is not a URL".into()) }
});

/// `[channel.NAME]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ChannelSettings {
    pub r#type: String,
    pub url: Option<String>,
    pub key: Option<String>,
    pub token: Option<String>,
    pub user: Option<String>,
    pub password: Option<String>,
    pub account: Option<String>,
    pub server: Option<String>,
    /// `starttls`, `tls` or `none`.
    pub tls: Option<String>,
    pub from: Option<String>,
    #[serde(deserialize_with = "list")]
    pub to: Vec<String>,
    pub chat: Option<String>,
    pub topic: Option<String>,
    /// The topic for acknowledgements.
    pub ack_topic: Option<String>,
    pub ack_token: Option<String>,
    #[serde(deserialize_with = "list")]
    pub program: Vec<String>,
    pub socket: Option<PathBuf>,
    pub facility: Option<String>,
    /// Send every event, not only problems.
    pub every: Option<bool>,
    /// Time limit for one attempt.
    #[serde(deserialize_with = "duration")]
    pub timeout: Option<Duration>,
    /// Time limit for all attempts together.
    #[serde(deserialize_with = "duration")]
    pub give_up_after: Option<Duration>,
    pub ca_file: Option<PathBuf>,
    pub proxy: Option<String>,
    /// Resend a message if it is unknown whether it arrived.
    pub repeat_in_doubt: Option<bool>,
    /// Chooses the templates.
    pub audience: Option<String>,
}

impl ChannelSettings {
    /// All values that may name a file with a secret.
    pub(crate) fn secrets(&mut self) -> impl Iterator<Item = &mut String> {
        let Self { url, key, token, password, topic, ack_topic, ack_token, proxy, .. } = self;
        [url, key, token, password, topic, ack_topic, ack_token, proxy].into_iter().flatten()
    }
}

impl SchemaValue for ChannelSettings {
    const KIND: ValueKind = ValueKind::Table(&[
        required("type", ValueKind::Variant(CHANNELS), "The type of service."),
        field(
            "every",
            ValueKind::Bool,
            "Send it everything, successes and repeats too (default: only true for healthchecks, \
             opentelemetry, journald and syslog).",
        ),
        field("timeout", ValueKind::Duration, "How long one attempt may take (default: 15s)."),
        field("give_up_after", ValueKind::Duration, "How long to keep trying (default: 24h)."),
        field("ca_file", ValueKind::Path, "Certificates (PEM) to trust in addition to the machine's."),
        field("proxy", SECRET_OR_TEXT, "The proxy to go through, such as \"http://proxy:3128\"."),
        field(
            "repeat_in_doubt",
            ValueKind::Bool,
            "Send again if it is unknown whether a message arrived, at the risk of sending it twice.",
        ),
        field(
            "audience",
            AUDIENCE,
            "The wording for messages to the channel itself, not to a contact (default: `personnel`).",
        ),
    ]);
}

const CHANNELS: &[TableVariant] = &[
    variant("email", "Mail by SMTP.", &[EMAIL, LOGIN]),
    variant(
        "twilio",
        "Text messages by Twilio.",
        &[&[
            required("account", ValueKind::Text, "The account's SID."),
            required("token", SECRET, "Its token."),
            required("from", ValueKind::Text, "The number or messaging service that sends."),
            field("url", SERVER, "Another server."),
            field("to", ValueKind::Texts, "Numbers for messages to the channel itself."),
        ]],
    ),
    variant("slack", "A Slack channel.", &[WEBHOOK]),
    variant("teams", "A Teams channel.", &[WEBHOOK]),
    variant("discord", "A Discord channel.", &[WEBHOOK]),
    variant(
        "telegram",
        "A Telegram bot.",
        &[&[
            required("token", SECRET, "The bot's token."),
            field("url", SERVER, "Another server."),
            field("chat", ValueKind::Text, "The chat for messages to the channel itself."),
        ]],
    ),
    variant("pagerduty", "PagerDuty; `key` is the routing key.", &[INCIDENTS]),
    variant("jsm", "Jira Service Management; `key` is the key of an API integration.", &[INCIDENTS]),
    variant("opsgenie", "Opsgenie, which ends on 2027-04-05; `key` is the API key.", &[INCIDENTS]),
    variant("ntfy", "A topic of ntfy.", &[NTFY, LOGIN]),
    variant(
        "webhook",
        "Any web hook; it gets the event as JSON (lifeboat-json(7)).",
        &[&[
            required("url", SERVER, "The URL."),
            field("key", SECRET, "The key that signs each request."),
            field("token", SECRET, "A bearer token."),
        ]],
    ),
    variant(
        "healthchecks",
        "A check of healthchecks.io or its like.",
        &[&[required("url", SERVER, "Its URL.")]],
    ),
    variant(
        "opentelemetry",
        "A collector of OpenTelemetry; each run becomes a span (OTLP over HTTP).",
        &[&[
            required("url", SERVER, "The collector's URL, such as \"http://127.0.0.1:4318\"."),
            field("token", SECRET, "A bearer token."),
        ]],
    ),
    variant(
        "command",
        "A program; it gets the event as JSON (lifeboat-json(7)).",
        &[&[required("program", ValueKind::Texts, "The program and its arguments.")]],
    ),
    variant("journald", "The systemd journal.", &[SOCKET]),
    variant(
        "syslog",
        "The system log.",
        &[SOCKET, &[field("facility", ValueKind::Word(FACILITIES), "The facility (default: `daemon`).")]],
    ),
];

const WEBHOOK: &[SchemaField] = &[required("url", SECRET, "The web hook's URL, which is a secret.")];
const SOCKET: &[SchemaField] = &[field("socket", ValueKind::Path, "The socket, if not the usual one.")];
const LOGIN: &[SchemaField] = &[
    field("user", ValueKind::Text, "The user to log in as."),
    field("password", SECRET, "That user's password."),
];
const INCIDENTS: &[SchemaField] = &[
    required("key", SECRET, "The key."),
    field("url", SERVER, "The server, if not the usual one, such as the European one."),
];

const EMAIL: &[SchemaField] = &[
    required("server", ValueKind::Text, "HOST or HOST:PORT."),
    required("from", ValueKind::Text, "The sender's address."),
    field(
        "tls",
        ValueKind::Word(SmtpTls::WORDS),
        "`starttls`, which is required then, or `tls`; `none` only for a server on this machine.",
    ),
    field("to", ValueKind::Texts, "Addresses for messages to the channel itself."),
];

const NTFY: &[SchemaField] = &[
    required("topic", SECRET_OR_TEXT, "The topic."),
    field("url", SERVER, "The server, if not ntfy.sh."),
    field("token", SECRET, "An access token."),
    field("ack_topic", SECRET_OR_TEXT, "A second topic, for acknowledgements by button."),
    field("ack_token", SECRET, "A token for that topic, which is sent to all phones."),
];

/// Syslog facility names, indexed by facility code.
pub(crate) const FACILITIES: &[&str] = &[
    "kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp",
    "ntp", "audit", "alert", "clock", "local0", "local1", "local2", "local3", "local4", "local5", "local6",
    "local7",
];
