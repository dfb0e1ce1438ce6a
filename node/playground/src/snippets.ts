// A first program with a limit, in each language. `limit` is the policy string in double quotes.

export const SNIPPETS: Readonly<Record<string, (limit: string) => string>> = {
  Python: (limit) => `from ratelimit import Limiter

limiter = Limiter(${limit})

decision = limiter.check("203.0.113.7")
print("allowed" if decision.allowed else "denied")
`,

  JavaScript: (limit) => `import { Limiter } from "ratelimit-rs";

const limiter = new Limiter(${limit});

const decision = limiter.check("203.0.113.7");
console.log(decision.allowed ? "allowed" : "denied");
`,

  Rust: (limit) => `use ratelimit_core::Limiter;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let limiter: Limiter = ${limit}.parse()?;

    let decision = limiter.check("203.0.113.7");
    println!("{}", if decision.is_allowed() { "allowed" } else { "denied" });
    Ok(())
}
`,

  Go: (limit) => `package main

import (
\t"fmt"
\t"log"
\t"ratelimit"
)

func main() {
\tlimiter, err := ratelimit.New(${limit})
\tif err != nil {
\t\tlog.Fatal(err)
\t}

\tif limiter.Check("203.0.113.7").Allowed() {
\t\tfmt.Println("allowed")
\t} else {
\t\tfmt.Println("denied")
\t}
}
`,

  Java: (limit) => `import ratelimit.Decision;
import ratelimit.Limiter;

public class Main {
    public static void main(String[] arguments) {
        Limiter limiter = new Limiter(${limit});

        Decision decision = limiter.check("203.0.113.7");
        System.out.println(decision.isAllowed() ? "allowed" : "denied");
    }
}
`,

  C: (limit) => `#include <ratelimit.h>
#include <stdio.h>
#include <string.h>

int main(void) {
  const char *limit = ${limit};
  const char *address = "203.0.113.7";
  ratelimit_key key = {address, strlen(address), RATELIMIT_KEY_PLAIN};
  ratelimit_limiter *limiter;
  ratelimit_decision decision;
  if (ratelimit_new_from_text(limit, strlen(limit), &limiter) != RATELIMIT_OK ||
      ratelimit_check(limiter, &key, 1, RATELIMIT_NOW, &decision) != RATELIMIT_OK) {
    fprintf(stderr, "%s\\n", ratelimit_last_error_message());
    return 1;
  }
  puts(decision.kind == RATELIMIT_ALLOWED ? "allowed" : "denied");
  ratelimit_free(limiter);
  return 0;
}
`,

  "Command line": (limit) => `ratelimit replay access.log --limit ${limit}
`,
};
