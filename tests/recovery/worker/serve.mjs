// The input and output of a worker, as ../workers.py describes them.
import { createInterface } from "node:readline";

export const settings = JSON.parse(process.argv[2]);

/** Starts a call for each line, and returns at the end of the input. */
export async function serve(call) {
  console.log("ready");
  for await (const line of createInterface({ input: process.stdin })) {
    const [tag, key] = line.split(" ");
    call(key).then((report) => console.log(`${tag} ${report}`), console.error);
  }
}
