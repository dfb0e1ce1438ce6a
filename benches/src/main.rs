//! Measures the crates. It is one program, so that it is optimized and linked once. `benches/measure.py` runs it.

mod handles;
mod http;
mod keys;
mod memory;
mod peers;
mod process;
mod rounds;
mod speed;
mod stores;
mod sweeps;
mod threads;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["speed"] => speed::run(),
        ["threads"] => threads::run(),
        ["sweeps"] => sweeps::run(),
        ["memory"] => memory::run(),
        ["http"] => Ok(http::run()?),
        ["stores", redis, folder] => handles::run(folder).and_then(|()| stores::run(redis, folder)),
        // The processes that those start.
        ["fill", side, length] => memory::fill(side, length.parse()?),
        ["serve", kind] => Ok(http::serve(kind)?),
        ["decide"] => stores::decide(),
        _ => Err("usage: ratelimit-bench speed | threads | sweeps | memory | http | stores REDIS_URL FOLDER".into()),
    }
}
