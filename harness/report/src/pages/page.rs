//! What all pages have in common. They need no network and no other files.

use maud::{DOCTYPE, Html, html};
use serde::Serialize;
use tribunal_engine::conclude::verdict::Status;

use super::scene::capitalised;
use crate::escape;
use crate::report::Fact;

const STYLE: &str = include_str!("page.css");
/// Every page has this script before its parts, so that theirs can use it.
const ADDRESS: &str = include_str!("address.js");
const SCRIPT: &str = concat!(
    include_str!("common.js"),
    include_str!("history.js"),
    include_str!("steps.js"),
    include_str!("page.js")
);

/// Returns a whole page: the answer, a sentence about it, and the parts below.
pub(super) fn page(
    title: &str,
    status: Status,
    headline: &str,
    facts: &Html,
    body: &Html,
) -> String {
    let header = html! {
        h1 { b { (status.word()) } " " (capitalised(headline)) }
        p.facts { (facts) }
    };
    let answer = status.answer().name();
    document(&format!("{answer}: {title}"), Some(answer), &header, body)
}

/// Returns a page that has no answer.
pub fn plain(title: &str, body: &Html) -> String {
    let header = html! { h1 { (title) } };
    document(&format!("tribunal: {title}"), None, &header, body)
}

fn document(title: &str, answer: Option<&str>, header: &Html, body: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) }
                style { (Html::from_already_escaped_const(STYLE)) }
                script { (Html::from_already_escaped_const(ADDRESS)) }
            }
            body class=[answer] {
                header { (header) }
                main { (body) }
                footer { (crate::build::name()) }
                @if answer.is_some() { script { (Html::from_already_escaped_const(SCRIPT)) } }
            }
        }
    };
    escape::text(&page.into_string()).into_owned()
}

/// Returns the sentences that give the reasons, if there are any.
pub(super) fn because(sentences: &[String]) -> Html {
    html! {
        @if !sentences.is_empty() {
            div.because { @for sentence in sentences { p { (sentence) } } }
        }
    }
}

/// Returns facts in two columns.
pub(super) fn labelled(facts: &[&Fact]) -> Html {
    html! { dl.numbers { @for fact in facts { dt { (fact.label) } dd { (fact.text) } } } }
}

/// Returns a command or a path, with a button that copies it.
pub(super) fn to_copy(link: &Fact) -> Html {
    html! { p { span.label { (link.label) } " " code { (link.text) } " " button.copy { "copy" } } }
}

/// Returns a legend: symbols with their meanings.
pub(super) fn symbols(symbols: &[(impl AsRef<str>, impl AsRef<str>)]) -> Html {
    html! {
        p.symbols { @for (symbol, meaning) in symbols { span { b { (symbol.as_ref()) } " " (meaning.as_ref()) } " " } }
    }
}

/// Returns data for the page's script as an element of the page. Only a `<` could end that element early, so it is
/// escaped.
pub(super) fn data(data: &impl Serialize) -> Html {
    let json = serde_json::to_string(data).expect("numbers and texts can be written");
    let json = Html::from_already_escaped(json.replace('<', "\\u003c"));
    html! { script type="application/json" { (json) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_history_holds_cannot_end_a_script() {
        let script = data(&"</script>").into_string();
        assert!(script.contains("\"\\u003c/script>\""), "{script}");
    }
}
