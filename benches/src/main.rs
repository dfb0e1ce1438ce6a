//! Measures the crates. It is one program, so that it is optimized and linked once. `benches/measure.py` runs it.

mod http;
mod keys;
mod limits;
mod memory;
mod process;
mod rounds;
mod sliding;
mod speed;
mod stores;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["speed"] => speed::run(),
        ["sliding"] => sliding::run(),
        ["memory"] => memory::run(),
        ["http"] => Ok(http::run()?),
        ["stores", redis, folder] => stores::run(redis, folder),
        // The processes that those start.
        ["fill", side] => memory::fill(side),
        ["fill-logs", grants] => memory::fill_logs(grants.parse()?),
        ["serve", kind] => Ok(http::serve(kind)?),
        ["decide"] => stores::decide(),
        _ => Err("usage: ratelimit-bench speed | sliding | memory | http | stores REDIS_URL FOLDER".into()),
    }
}
