//! Sets the linker flags that keep the library loaded after the worker thread that loaded it exits.

fn main() {
    napi_build::setup();
}
