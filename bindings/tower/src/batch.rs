//! What the copies of a request know of each other.

use crate::settings::Settings;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

type Layers = Vec<Arc<Settings>>;

/// The layers that have allowed a copy of a request, such as an item of a batch with clones of its extensions.
///
/// The first copy creates the list, so a request that is never copied allocates nothing.
#[derive(Default)]
pub(crate) struct Batch(OnceLock<Box<Mutex<Layers>>>);

impl Batch {
    pub(crate) fn note_copy(&self) {
        self.0.get_or_init(Box::default);
    }

    pub(crate) fn note_allowed_by(&self, layer: &Arc<Settings>) {
        if let Some(mut layers) = self.layers()
            && !contains(&layers, layer)
        {
            layers.push(Arc::clone(layer));
        }
    }

    pub(crate) fn was_allowed_by(&self, layer: &Arc<Settings>) -> bool {
        self.layers().is_some_and(|layers| contains(&layers, layer))
    }

    fn layers(&self) -> Option<MutexGuard<'_, Layers>> {
        Some(self.0.get()?.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

fn contains(layers: &Layers, layer: &Arc<Settings>) -> bool {
    layers.iter().any(|known| Arc::ptr_eq(known, layer))
}
