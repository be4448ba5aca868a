//! Lists of shard numbers, as people write them: `3,17-19`.

use tribunal_histories::SortedSet;

pub type Numbers = SortedSet<usize>;

pub const SHARDS_MAX: usize = 100_000;

pub fn numbers(text: &str) -> Result<Numbers, String> {
    let mut numbers = Numbers::new();
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let number = |text: &str| {
            let number = text.trim().parse().ok().filter(|it| *it < SHARDS_MAX);
            number.ok_or_else(|| {
                format!(
                    "`{part}` is not a shard number below {SHARDS_MAX} or a range such as 17-19"
                )
            })
        };
        numbers.extend(number(first)?..=number(last)?);
    }
    Ok(numbers)
}

/// Writes numbers in the form in which they are read.
pub fn listed(numbers: &Numbers) -> String {
    let numbers = Vec::from_iter(numbers.iter().copied());
    let runs = numbers.chunk_by(|one, next| one + 1 == *next);
    let ranges = runs.map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    });
    ranges.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_written_as_they_are_read() {
        let some = numbers("3,17-19,4").unwrap();
        assert_eq!(listed(&some), "3-4,17-19");
        assert_eq!(
            numbers("a").unwrap_err(),
            "`a` is not a shard number below 100000 or a range such as 17-19"
        );
    }
}
