//! Reads dates as RFC 3339, Go, PostgreSQL and Python write them.

use chrono::NaiveDateTime;

/// Returns the nanoseconds since 1970 of a date and a time, such as `2026-05-02T15:00:19.037Z` or
/// `2026/05/02 15:00:19,037`. If there is no time zone, all lines of the file are assumed to have the same one.
pub(super) fn nanoseconds(text: &str) -> Option<u64> {
    let (text, offset) = zone(text)?;
    let canonical = |symbol| match symbol {
        'T' | 't' => ' ',
        '/' => '-',
        ',' => '.',
        other => other,
    };
    let text: String = text.chars().map(canonical).collect();

    let local = NaiveDateTime::parse_from_str(&text, "%Y-%m-%d %H:%M:%S%.f").ok()?;
    let moment = local.and_utc().timestamp_nanos_opt()?;
    u64::try_from(moment.checked_sub(offset * 1_000_000_000)?).ok()
}

/// Splits a time from its zone: `Z`, `UTC`, `+05:30`, PostgreSQL's `+02`, or Go's `+0200 CEST m=+0.5`. Returns the time,
/// and how many seconds the zone is ahead. chrono reads neither offsets with seconds nor Go's suffixes.
fn zone(text: &str) -> Option<(&str, i64)> {
    let text = text.split_once(" m=").map_or(text, |(text, _)| text);
    let clock = text.find(':')?;
    let Some(sign) = text[clock..].find(['+', '-']) else {
        let names = ["Z", "z", " UTC", " GMT"];
        return Some((
            names
                .iter()
                .find_map(|name| text.strip_suffix(name))
                .unwrap_or(text),
            0,
        ));
    };

    let (text, zone) = text.split_at(clock + sign);
    // Go repeats the zone by its name.
    let digits = zone[1..].split(' ').next()?.replace(':', "");
    if ![2, 4, 6].contains(&digits.len()) || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let digits: i64 = format!("{digits:0<6}").parse().ok()?;
    let ahead = digits / 10_000 * 3_600 + digits / 100 % 100 * 60 + digits % 100;
    Some((
        text.trim_end(),
        if zone.starts_with('-') { -ahead } else { ahead },
    ))
}
