// The action of examples/login/next.js in a form. It joins the application of web-next.test.mjs, because a build is slow.
import assert from "node:assert/strict";
import { changed, readExample } from "../support/manual.mjs";
import { deadlineMs } from "../support/time.mjs";

const [RIGHT, WRONG] = ["correct horse", "guess"];

/** Returns the files of a login form at /form, behind one proxy. */
export function loginFiles(redisUrl) {
  const behindProxy = changed(readExample("login/attempts.js"), "byIp()", "byIp({ trustedProxies: 1 })");
  const functions = changed(behindProxy, '"redis://127.0.0.1:6379"', `"${redisUrl}", deadlineMs: ${deadlineMs}`);
  return {
    "app/form/attempts.js": functions,
    "app/form/actions.js": readExample("login/next.js"),
    "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;",
    "app/form/page.js": `
      "use client";
      import { useActionState } from "react";
      import { logIn } from "./actions.js";
      export default function Page() {
        const [message, action] = useActionState(logIn, "");
        return <form action={action}><output>{message}</output></form>;
      }
    `,
  };
}

/** Submits the form as a browser without JavaScript does. */
export async function checkLoginForm(port) {
  const origin = `http://127.0.0.1:${port}`;
  const page = await (await fetch(`${origin}/form`)).text();

  async function submit(address, username, password) {
    const body = new FormData();
    for (const [, name, value = ""] of page.matchAll(/<input type="hidden" name="(.*?)"(?: value="(.*?)")?/g)) {
      body.append(name, value.replaceAll("&quot;", '"'));
    }
    body.append("username", username);
    body.append("password", password);
    const response = await fetch(`${origin}/form`, {
      method: "POST",
      body,
      headers: { origin, "x-forwarded-for": address },
    });
    assert.equal(response.status, 200);
    return /<output>(.*?)<\/output>/.exec(await response.text())[1];
  }

  const messages = [];
  for (const password of [...Array(6).fill(RIGHT), ...Array(5).fill(WRONG), RIGHT]) {
    messages.push(await submit("203.0.113.7", "ada", password));
  }
  assert.deepEqual(messages, [
    ...Array(6).fill("welcome"),
    ...Array(5).fill("wrong name or password"),
    "too many attempts",
  ]);
  assert.equal(await submit("203.0.113.8", "ada", RIGHT), "welcome", "another client");
  assert.equal(await submit("203.0.113.8", "a".repeat(257), RIGHT), "invalid name");
}
