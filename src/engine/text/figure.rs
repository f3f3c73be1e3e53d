//! The summary at the top of an HTML page: the verdict, key numbers, and cards with gauges that compare values with
//! objectives.
//!
//! Every colour is accompanied by text with the same meaning.

use crate::text::format;
use crate::text::html::escape;

/// Where the objective is on every bar, in percent of its length, as in `style.css`.
const OBJECTIVE_PERCENT: f64 = 70.0;
/// Up to this many cards share the whole width.
const FULL_WIDTH_CARDS_MAX: usize = 3;

/// The severity that selects a colour, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    Bad,
    Warn,
    /// Not evaluated.
    Dim,
    Good,
}

impl Tone {
    pub fn css_class(self) -> &'static str {
        ["bad", "warn", "dim", "good"][self as usize]
    }
}

/// A duration beside its objective.
#[derive(Clone, Debug)]
pub struct Gauge {
    pub name: String,
    /// In seconds and as formatted text; `None` if nothing was measured.
    pub value: Option<(f64, String)>,
    pub limit: Option<(f64, String)>,
    pub tone: Tone,
}

impl Gauge {
    /// A gauge that is bad if `value` is above `limit`; the callback formats both.
    pub fn new(
        name: &str,
        value: Option<f64>,
        limit: Option<f64>,
        format_value: impl Fn(f64) -> String,
    ) -> Self {
        let tone = match value.zip(limit) {
            Some((value, limit)) if value > limit => Tone::Bad,
            Some(_) => Tone::Good,
            None => Tone::Dim,
        };
        let formatted = |seconds: f64| (seconds, format_value(seconds));
        Self { name: name.to_owned(), value: value.map(formatted), limit: limit.map(formatted), tone }
    }

    /// The value as a fraction of the objective.
    pub fn ratio(&self) -> Option<f64> {
        Some(self.value.as_ref()?.0 / self.limit.as_ref()?.0.max(1e-9))
    }

    fn html(&self) -> String {
        let value = self.value.as_ref().map_or("none", |(_, words)| words.as_str());
        let limit = self.limit.as_ref().map(|(_, words)| format!(" / {}", escape(words))).unwrap_or_default();
        let fill = self.ratio().map(|share| {
            format!("<i style=\"width:{:.1}%\"></i>", (share * OBJECTIVE_PERCENT).clamp(0.0, 100.0))
        });
        let track =
            self.limit.as_ref().map(|_| format!("<div class=\"track\">{}</div>", fill.unwrap_or_default()));
        format!(
            "<div class=\"gauge {}\"><span>{}</span><span><b>{}</b>{limit}</span>{}</div>",
            self.tone.css_class(),
            escape(&self.name),
            escape(value),
            track.unwrap_or_default()
        )
    }
}

/// A host or a recovery.
#[derive(Clone, Debug)]
pub struct StatusCard {
    pub tone: Tone,
    pub title: String,
    /// A short status label that matches the tone.
    pub state: String,
    pub gauges: Vec<Gauge>,
}

pub fn verdict(tone: Tone, headline: &str, detail: &str) -> String {
    let (class, headline, detail) = (tone.css_class(), escape(headline), escape(detail));
    format!("<div class=\"verdict {class}\"><div><strong>{headline}</strong><p>{detail}</p></div></div>\n")
}

/// A row of numbers, each with a label.
pub fn numbers(numbers: &[(Tone, String, &str)]) -> String {
    let render_number = |(tone, value, name): &(Tone, String, &str)| {
        let (class, value, name) = (tone.css_class(), escape(value), escape(name));
        format!("<div class=\"number {class}\"><b>{value}</b><span>{name}</span></div>")
    };
    format!("<div class=\"numbers\">{}</div>", numbers.iter().map(render_number).collect::<String>())
}

/// A grid of cards, the worst first, and otherwise in the given order.
pub fn cards(cards: Vec<StatusCard>) -> String {
    linked_cards(cards, escape)
}

/// Like [`cards`]; `heading` turns a title into HTML.
pub fn linked_cards(mut cards: Vec<StatusCard>, heading: impl Fn(&str) -> String) -> String {
    cards.sort_by_key(|card| card.tone);
    let render_card = |card: &StatusCard| {
        format!(
            "<section class=\"card {}\"><header><h3>{}</h3><span>{}</span></header>{}</section>\n",
            card.tone.css_class(),
            heading(&card.title),
            escape(&card.state),
            card.gauges.iter().map(Gauge::html).collect::<String>()
        )
    };
    let has_bars = cards.iter().flat_map(|card| &card.gauges).any(|gauge| gauge.limit.is_some());
    let legend = if has_bars {
        note("Measured / allowed. The mark on each bar is the objective.")
    } else {
        String::new()
    };
    let extra_class = if cards.len() <= FULL_WIDTH_CARDS_MAX { " few" } else { "" };
    format!(
        "<div class=\"cards{extra_class}\">{}</div>{legend}",
        cards.iter().map(render_card).collect::<String>()
    )
}

/// Small print.
pub fn note(text: &str) -> String {
    format!("<p class=\"note\">{}</p>", escape(text))
}

/// A duration as objectives are written, with a second unit only if that adds something: `26 h`, `9 h 05 min`.
pub fn time(seconds: f64) -> String {
    let whole_seconds = seconds as u64;
    match whole_seconds {
        86_400..259_200 => format!("{} h", whole_seconds / 3600),
        3600..86_400 if whole_seconds % 3600 < 60 => format!("{} h", whole_seconds / 3600),
        60..3600 if whole_seconds.is_multiple_of(60) => format!("{} min", whole_seconds / 60),
        _ => format::seconds(seconds),
    }
}
