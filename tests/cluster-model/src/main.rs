//! Searches with the faults and rules that the arguments name.
//!
//! `cluster-model crashes=1 resets=1` lets these faults happen. `no-round` leaves out a rule. `messages=2` makes the search
//! smaller. `large` moves books in slices. `all` runs the searches that prove the rules; it is what CI does.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it is a program")]

use cluster_model::{Health, Mode, Search, State, Step};
use std::process::ExitCode;

/// Searches in which everything has to hold: no fault, and one of each kind.
const HOLD: [&str; 10] = [
    "",
    "cuts=1",
    "splits=1 messages=2",
    "crashes=1",
    "pauses=1",
    "resets=1",
    "leaves=1",
    "large leaves=1 messages=2",
    "large resets=1 messages=2",
    "large crashes=1 messages=2",
];

/// Searches that leave out a rule and have to fail. There is none without `round`: no search needed it.
const FAIL: [&str; 13] = [
    "no-collect",
    "no-order",
    "no-undo",
    "no-relay cuts=1",
    "no-fence resets=1",
    "no-keep crashes=1",
    "no-pass leaves=2 messages=2",
    "no-thaw pauses=1 resets=1 messages=2",
    "no-probe splits=1 messages=2",
    "no-live crashes=1 resets=2 messages=2",
    "no-confirm leaves=1 pauses=2 messages=1",
    "no-fetch large leaves=1 messages=2",
    "no-whole large leaves=1 messages=2",
];

fn main() -> ExitCode {
    let words: Vec<_> = std::env::args().skip(1).collect();
    let is_right = match words.join(" ").as_str() {
        "all" => HOLD.iter().all(|words| run(words, true)) && FAIL.iter().all(|words| run(words, false)),
        words => run(words, true),
    };
    if is_right { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs a search and returns whether it ended as expected.
fn run(words: &str, should_hold: bool) -> bool {
    let search = match read(words) {
        Ok(search) => search,
        Err(word) => {
            eprintln!("unknown word {word:?}; use a fault such as crashes=1, a rule such as no-undo, or messages=2");
            return false;
        }
    };
    let found = search.run();
    let name = if words.is_empty() { "no fault" } else { words };
    match &found.failure {
        None => println!("{name}: holds in {} states", found.states),
        Some((why, _)) => println!("{name}: fails after {} states: {why}", found.states),
    }
    if found.failure.is_none() == should_hold {
        return true;
    }
    println!("This is wrong: it should {}.", if should_hold { "hold" } else { "fail" });
    if let Some((_, steps)) = &found.failure {
        print_steps(&search, steps);
    }
    false
}

fn read(words: &str) -> Result<Search, &str> {
    let mut search = Search { faults: Default::default(), without: Default::default(), most_messages: 3 };
    let (faults, without) = (&mut search.faults, &mut search.without);
    for word in words.split_whitespace() {
        let (name, number) = word.split_once('=').unwrap_or((word, "1"));
        let number = number.parse().map_err(|_| word)?;
        match name {
            "cuts" => faults.cuts = number,
            "splits" => faults.splits = number,
            "crashes" => faults.crashes = number,
            "pauses" => faults.pauses = number,
            "resets" => faults.resets = number,
            "leaves" => faults.leaves = number,
            "large" => faults.large = true,
            "messages" => search.most_messages = number.into(),
            "no-collect" => without.collect = true,
            "no-order" => without.order = true,
            "no-undo" => without.undo = true,
            "no-relay" => without.relay = true,
            "no-fence" => without.fence = true,
            "no-keep" => without.keep = true,
            "no-pass" => without.pass = true,
            "no-thaw" => without.thaw = true,
            "no-probe" => without.probe = true,
            "no-live" => without.live = true,
            "no-round" => without.round = true,
            "no-confirm" => without.confirm = true,
            "no-fetch" => without.fetch = true,
            "no-whole" => without.whole = true,
            _ => return Err(word),
        }
    }
    Ok(search)
}

fn print_steps(search: &Search, steps: &[Step]) {
    println!("Process 0 is the oldest. A process that starts again or leaves becomes the youngest.");
    let mut state = State::new(search.faults);
    for step in steps {
        state = search.next(&state, *step);
        let text = match step {
            Step::Receive(message) => format!("{} gets {:?} from {}", message.to, message.kind, message.from),
            step => format!("{step:?}"),
        };
        println!("  {text:28} {}", describe(&state));
    }
}

fn describe(state: &State) -> String {
    let process = |(number, process): (usize, &cluster_model::Process)| {
        let does = match (process.health, process.mode) {
            (Health::Stopped, _) => "stopped".to_owned(),
            (_, Mode::Waiting) => "waits".to_owned(),
            (_, Mode::Following { decider, .. }) => format!("follows {decider}"),
            (_, Mode::Deciding) => "DECIDES".to_owned(),
        };
        let paused = if process.health == Health::Paused { "paused " } else { "" };
        let leaving = if process.is_leaving { "leaving " } else { "" };
        format!("{number}: {paused}{leaving}{does}, {} permits", process.permits)
    };
    state.processes.iter().enumerate().map(process).collect::<Vec<_>>().join("; ")
}
