//! Loads the images that a subject names.

use std::path::PathBuf;

use tribunal_report::exit::Failure;

use super::find::Finder;
use super::{cache, load};
use crate::config::settings::Settings;

/// Gives each group with an `image` its files and defaults.
pub(crate) fn load_images(settings: &mut Settings) -> Result<(), Failure> {
    let mut wanted = Vec::new();
    for (index, group) in settings.groups.iter().enumerate() {
        if let Some(container) = &group.container {
            let reference = settings.fill_path(&container.image);
            wanted.push((
                index,
                reference.map_err(|error| Failure::usage(settings.located(error)))?,
            ));
        }
    }
    if wanted.is_empty() {
        let is_asked = !settings.choices.images.is_empty() || !settings.tables.images.is_empty();
        let why = format!(
            "an image was given, but no node of {} has an `image`",
            settings.path.display()
        );
        return if is_asked {
            Err(Failure::usage(why))
        } else {
            Ok(())
        };
    }

    let references: Vec<_> = wanted.iter().map(|it| it.1.clone()).collect();
    let images = load(&references, &mut finder(settings)?).map_err(|why| {
        let is_built = settings
            .groups
            .iter()
            .flat_map(|it| &it.container)
            .any(|it| it.is_built);
        let advice = if is_built {
            "\n`build` is not supported: run `docker compose build` first."
        } else {
            ""
        };
        Failure::unavailable(format!("{why}{advice}"))
    })?;
    for ((index, reference), image) in wanted.into_iter().zip(images) {
        if let Err(why) = settings.groups[index].adopt(image) {
            let why = format!("image `{reference}`: {why}");
            return Err(Failure::usage(
                settings.located((settings.groups[index].place, why)),
            ));
        }
    }
    Ok(())
}

fn finder(settings: &Settings) -> Result<Finder, Failure> {
    let mut finder = Finder::new(&settings.here, cache().map_err(Failure::unavailable)?);
    finder.bytes_max = settings.choices.image_bytes_max.unwrap_or(finder.bytes_max);
    for (name, path) in &settings.tables.images {
        let path = settings
            .fill_path(path)
            .map_err(|error| Failure::usage(settings.located(error)))?;
        finder.named.push((
            name.clone(),
            settings.here.join(path).components().collect(),
        ));
    }

    let absolute = |path: &str| std::path::absolute(path).unwrap_or_else(|_| PathBuf::from(path));
    for given in &settings.choices.images {
        match given.split_once('=') {
            Some((name, path)) => finder.named.push((name.to_owned(), absolute(path))),
            None => finder.places.push(absolute(given)),
        }
    }
    Ok(finder)
}
