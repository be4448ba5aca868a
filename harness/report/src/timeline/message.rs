//! Shortens a message or a protocol event for a list of key events. The timeline has its whole text.
//!
//! For example, `{"type": "append", "term": 3, "entries": [nine of them]}` becomes `append entries=[9 items] term=3`.

use serde_json::Value;

/// The fields that name the kind of a message.
const KINDS: [&str; 4] = ["type", "kind", "op", "method"];

/// The fields that only match a reply with its request.
const IDS: [&str; 2] = ["msg_id", "in_reply_to"];

/// A longer list is replaced by the number of its items.
const LIST_MAX: usize = 48;

/// Returns the kind and the fields of a message, if it is a JSON object with a kind.
pub(super) fn of_json(text: &str) -> Option<String> {
    let Ok(Value::Object(mut fields)) = serde_json::from_str(text) else {
        return None;
    };
    let kind = KINDS.iter().find_map(|name| fields.remove(*name))?;
    fields.retain(|name, _| !IDS.contains(&name.as_str()));

    let describe = |(name, value): (&String, &Value)| match (value, value.to_string()) {
        (Value::Array(items), json) if json.len() > LIST_MAX && items.len() > 1 => {
            format!(" {name}=[{} items]", items.len())
        }
        (_, json) => format!(" {name}={json}"),
    };
    Some(kind.as_str()?.to_owned() + &String::from_iter(fields.iter().map(describe)))
}

/// Turns the event `role role=leader term=3` into `becomes leader in term 3`, and the same for an epoch of ZAB.
pub(crate) fn of_role(text: &str) -> Option<String> {
    if let Some(fields) = text.strip_prefix("epoch epoch=") {
        let (epoch, role) = fields.split_once(" role=")?;
        return Some(format!("becomes {role} in epoch {epoch}"));
    }
    let (role, term) = text.strip_prefix("role role=")?.split_once(" term=")?;
    Some(format!("becomes {role} in term {term}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_keeps_its_kind_and_its_short_fields() {
        let entries = ["[3, \"write x 1\"]"; 9].join(", ");
        let append =
            format!(r#"{{"type": "append", "entries": [{entries}], "msg_id": 7, "term": 3}}"#);

        assert_eq!(of_json(&append).unwrap(), "append entries=[9 items] term=3");
        assert_eq!(of_json(r#"{"term": 3}"#), None);
        assert_eq!(
            of_role("role role=leader term=3").unwrap(),
            "becomes leader in term 3"
        );
        assert_eq!(
            of_role("epoch epoch=2 role=follower").unwrap(),
            "becomes follower in epoch 2"
        );
    }
}
