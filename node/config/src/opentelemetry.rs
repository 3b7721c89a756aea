//! `[monitoring.opentelemetry]`: where traces are sent.

use serde::Deserialize;
use url::Url;

/// A validated `[monitoring.opentelemetry]` table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "Table")]
pub struct OpenTelemetrySection {
    /// URL to which traces are posted, as OTLP over HTTP.
    pub url: Url,
    /// Fraction of all traces that is sent, from 0 to 1.
    pub ratio: f64,
}

/// The table as written in the file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    endpoint: String,
    #[serde(default = "all")]
    ratio: f64,
}

fn all() -> f64 {
    1.0
}

impl TryFrom<Table> for OpenTelemetrySection {
    type Error = String;

    /// Validates the table. If the endpoint has no path, adds the standard OTLP path.
    fn try_from(Table { endpoint, ratio }: Table) -> Result<Self, Self::Error> {
        let url = Url::parse(&endpoint).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        let Some(mut url) = url else {
            return Err(format!(
                "{endpoint:?} is not an HTTP URL: write it as http://collector.example.org:4318"
            ));
        };
        if url.port() == Some(4317) {
            return Err("port 4317 expects gRPC: name the port for HTTP, usually 4318".into());
        }
        if url.path() == "/" {
            url.set_path("/v1/traces");
        }
        if !(0.0..=1.0).contains(&ratio) {
            return Err(format!(
                "ratio = {ratio}: write a number from 0 to 1, such as 0.1 for a tenth of the traces"
            ));
        }
        Ok(Self { url, ratio })
    }
}
