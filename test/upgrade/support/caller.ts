// A program that calls URLs steadily in turn until its input ends. Half of the calls use new connections, and half a
// persistent one. It prints a line for each failed call, and finally the number of successful calls.
//
//     node caller.ts URL...

import { Agent, get } from "node:http";

const EVERY_MS = 20;
const TIMEOUT_MS = 5_000;

const urls = process.argv.slice(2);
const kept = new Agent({ keepAlive: true, maxSockets: 1 });
const fresh = new Agent({ keepAlive: false });
let answered = 0;
let waiting = 0;
let turn = 0;

function call(url: string, agent: Agent): void {
  const started = Date.now();
  let isOver = false;
  const end = (failure: string | undefined): void => {
    if (isOver) return;
    isOver = true;
    waiting -= 1;
    if (failure === undefined) answered += 1;
    else {
      const how = agent === kept ? "a kept connection" : "a new connection";
      console.log(`${new Date(started).toISOString()} ${url} on ${how}, after ${Date.now() - started} ms: ${failure}`);
    }
  };
  waiting += 1;
  const request = get(url, { agent, timeout: TIMEOUT_MS }, (response) => {
    response.on("error", (error) => end(error.message));
    response.on("end", () => end(response.statusCode === 200 ? undefined : `status ${response.statusCode ?? 0}`));
    response.resume();
  });
  request.on("timeout", () => request.destroy(new Error("no answer")));
  request.on("error", (error) => end(error.message));
}

const timer = setInterval(() => {
  const url = urls[turn % urls.length] ?? "";
  call(url, Math.floor(turn / urls.length) % 2 === 0 ? fresh : kept);
  turn += 1;
}, EVERY_MS);

process.stdin.resume().on("end", () => {
  clearInterval(timer);
  const last = setInterval(() => {
    if (waiting > 0) return;
    clearInterval(last);
    kept.destroy();
    console.log(`answered ${answered}`);
  }, EVERY_MS);
});
