//! Renders the URL and the body of an HTTP request. Each value is encoded for its position.

use serde_json::Value;

use crate::runbook::expr::TextTemplate;
use crate::runbook::expr::encode::TextSyntax;
use crate::runbook::model::{HttpCall, Runbook, TextOrSecret};

/// The template of a URL or a body.
pub(crate) struct RequestPart {
    pub template: TextTemplate,
    pub syntax: TextSyntax,
}

impl RequestPart {
    pub(crate) fn url(call: &HttpCall, runbook: &Runbook) -> Self {
        Self { template: expand(&call.url, runbook), syntax: call.url_syntax }
    }

    pub(crate) fn body(call: &HttpCall, runbook: &Runbook, values: &Value) -> Option<Self> {
        let template = expand(call.body.as_ref()?, runbook);
        let header = call.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-type"));
        let content_type = header.and_then(|header| match &header.value {
            TextOrSecret::Text(text) => Some(text.preview(values)),
            TextOrSecret::Secret(_) => None,
        });
        let syntax = TextSyntax::of_body(content_type.as_deref(), &template.text);
        Some(Self { template, syntax })
    }

    pub(crate) fn render(&self, values: &Value) -> Result<String, String> {
        self.template.render_as(self.syntax, values)
    }

    /// Like `render`, but leaves placeholders whose values are not known yet.
    pub(crate) fn preview(&self, values: &Value) -> String {
        self.render(values).unwrap_or_else(|_| self.template.preview(values))
    }
}

fn expand(template: &TextTemplate, runbook: &Runbook) -> TextTemplate {
    template.with_leading_variable(|name| Some(&runbook.variables.iter().find(|one| one.name == name)?.value))
}
