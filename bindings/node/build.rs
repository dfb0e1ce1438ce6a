//! Sets the flags of the linker. They keep the library loaded when the worker thread that has loaded it ends.

fn main() {
    napi_build::setup();
}
