//! What a verdict does not cover, besides the states beyond its bounds.

use serde_json::{Map, Value, json};
use tribunal_checkers::properties::{PropertyInfo, properties_for};
use tribunal_protocols::any::Implementation;
use tribunal_report::Fact;
use tribunal_report::explain::labelled;
use tribunal_simulator::claim::left_out;
use tribunal_simulator::explore::{ExploreRequest, config_of, properties_of};

/// The differences between a search and one of the default protocol, packet by packet, that tests every property.
pub(super) struct Scope {
    settings: Map<String, Value>,
    enabled: Vec<&'static PropertyInfo>,
    disabled: Vec<&'static PropertyInfo>,
    unexercised: Vec<&'static PropertyInfo>,
    left_out: Option<&'static str>,
}

impl Scope {
    /// Returns the scope of a search that has exercised the properties in `tested`.
    pub(super) fn of(
        protocol: &'static dyn Implementation,
        request: &ExploreRequest,
        tested: &[&str],
    ) -> anyhow::Result<Self> {
        let default = serde_json::to_value(protocol.config(request.nodes))?;
        let config = serde_json::to_value(config_of(protocol, request)?)?;
        let mut settings = config.as_object().cloned().unwrap_or_default();
        settings.retain(|name, value| default[name] != *value);

        let enabled = properties_of(protocol.name(), request.properties.as_deref())?;
        let all = properties_for(protocol.name()).unwrap_or_default();
        let (mut unexercised, disabled): (Vec<&PropertyInfo>, _) = all
            .iter()
            .copied()
            .partition(|info| enabled.iter().any(|other| other.id == info.id));
        unexercised.retain(|info| !tested.contains(&info.id));

        Ok(Self {
            settings,
            enabled,
            disabled,
            unexercised,
            left_out: left_out(request.budget.grain, request.budget.turns),
        })
    }

    /// Lists the settings that differ from the defaults, as `--set` takes them.
    pub(super) fn settings(&self) -> Vec<String> {
        let settings = self.settings.iter().map(|(name, value)| match value {
            Value::String(text) => format!("{name}={text}"),
            _ => format!("{name}={value}"),
        });
        settings.collect()
    }

    /// Names the properties that are off, if any are.
    pub(super) fn disabled(&self) -> Option<Fact> {
        let disabled = match self.enabled.len() {
            count if count >= self.disabled.len() => names(&self.disabled),
            0 => "all properties of the protocol".to_owned(),
            _ => format!("all but {}", names(&self.enabled)),
        };
        (!disabled.is_empty()).then(|| Fact::new("disabled", disabled))
    }

    pub(super) fn json(&self) -> Value {
        let ids = |list: &[&PropertyInfo]| Vec::from_iter(list.iter().map(|info| info.id));
        json!({
            "settings": self.settings,
            "disabled": ids(&self.disabled),
            "unexercised": ids(&self.unexercised),
            "left_out": self.left_out,
        })
    }
}

/// Lists properties by name: `election-safety (RI1), log-matching (RI4)`.
fn names(properties: &[&PropertyInfo]) -> String {
    let names = properties.iter().map(|info| labelled(info.name, info.id));
    names.collect::<Vec<_>>().join(", ")
}
