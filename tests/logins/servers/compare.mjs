import { once } from "node:events";
import { connect } from "node:net";

/** Asks the test's password check. */
export async function compare(password) {
  const service = connect(Number(process.env.PASSWORDS_PORT), "127.0.0.1");
  service.write(`${password}\n`);
  const [reply] = await once(service, "data");
  return String(reply) === "y";
}
