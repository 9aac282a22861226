// A load client that runs in a node's network. It reads the current task addresses as one JSON list per line, calls
// them in turn without retries, and prints the results at the end.

import { request } from "node:http";
import { createInterface } from "node:readline";

const WORKERS = 8;
/** The request timeout. */
const REQUEST_MS_MAX = 5_000;
const ERRORS_MAX = 20;

export interface LoadResult {
  readonly requests: number;
  readonly failed: number;
  /** Only the first few errors. */
  readonly errors: readonly string[];
}

let endpoints: readonly string[] = [];
let isOver = false;
let turn = 0;
const result = { requests: 0, failed: 0, errors: [] as string[] };

function ask(endpoint: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const asked = request(`http://${endpoint}/`, { agent: false, timeout: REQUEST_MS_MAX }, (response) => {
      response.on("error", reject);
      response.on("end", () =>
        response.statusCode === 200 ? resolve() : reject(new Error(`status ${response.statusCode ?? 0}`)),
      );
      response.resume();
    });
    asked.on("timeout", () => asked.destroy(new Error("no answer in time")));
    asked.on("error", reject);
    asked.end();
  });
}

async function work(): Promise<void> {
  while (!isOver) {
    const endpoint = endpoints[turn++ % Math.max(1, endpoints.length)];
    if (endpoint === undefined) {
      await new Promise((resolve) => setTimeout(resolve, 10));
      continue;
    }
    result.requests += 1;
    try {
      await ask(endpoint);
    } catch (error) {
      result.failed += 1;
      if (result.errors.length < ERRORS_MAX) result.errors.push(`${endpoint}: ${String(error)}`);
    }
  }
}

const lines = createInterface({ input: process.stdin });
lines.on("line", (line) => (endpoints = JSON.parse(line) as string[]));
lines.on("close", () => (isOver = true));
await Promise.all(Array.from({ length: WORKERS }, work));
console.log(JSON.stringify(result satisfies LoadResult));
