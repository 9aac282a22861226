// A program that requests one URL repeatedly until its input ends, each time with a new lookup and connection. It
// prints the responding version or the error for each request. It resolves names with the DNS server of the container
// whose network it is in. A second argument sets the Host header.

import { Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

export type Outcome = `ok ${string}` | `lost ${string}`;

const PAUSE_MS = 10;
/** Long enough for a busy machine. A request that goes to no task is refused or never answered. */
const REQUEST_MS_MAX = 10_000;

const { hostname, port, protocol } = new URL(process.argv[2] ?? "");
const { get } = protocol === "https:" ? await import("node:https") : await import("node:http");
const headers = process.argv[3] === undefined ? {} : { host: process.argv[3] };

/** With a new resolver, so that no answer is cached. */
function lookUp(): Promise<readonly string[]> {
  const resolver = new Resolver({ timeout: REQUEST_MS_MAX, tries: 1 });
  resolver.setServers(["127.0.0.11"]);
  return resolver.resolve4(hostname);
}

async function request(): Promise<Outcome> {
  const [host] = isIP(hostname) === 0 ? await lookUp() : [hostname];
  const body = await new Promise<string>((resolve, reject) => {
    const options = { host, port, headers, agent: false, signal: AbortSignal.timeout(REQUEST_MS_MAX) };
    get(options, (response) => resolve(text(response))).on("error", reject);
  });
  const version = /^version: (.*)$/m.exec(body)?.[1];
  return version === undefined ? `lost ${JSON.stringify(body)}` : `ok ${version}`;
}

process.stdin.on("end", () => process.exit(0)).resume();
for (;;) {
  process.stdout.write(`${await request().catch((error: unknown) => `lost ${String(error)}`)}\n`);
  await setTimeout(PAUSE_MS);
}
