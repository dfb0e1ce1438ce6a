//! What the copies of a request know of each other.

use crate::settings::Settings;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

type Layers = Vec<Arc<Settings>>;

/// The layers that have allowed a copy of a request, such as an item of a batch with clones of its extensions.
///
/// All clones share one list. The first clone creates it, so a request that is never copied allocates nothing.
#[derive(Default)]
pub(crate) struct Batch(OnceLock<Arc<Mutex<Layers>>>);

impl Clone for Batch {
    fn clone(&self) -> Batch {
        Batch(OnceLock::from(Arc::clone(self.0.get_or_init(Arc::default))))
    }
}

impl Batch {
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
