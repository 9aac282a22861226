// The process that load.ts runs on the lab's switch. It prints one JSON event per line, and stops when its standard
// input closes or its time is up.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { type IncomingMessage, get } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

export interface LoadPlan {
  readonly urls: readonly string[];
  /** Used in turn, one for each connection. */
  readonly psqlCommands: readonly (readonly string[])[];
  /** The start of a correct response. */
  readonly site: string;
  readonly firstId: number;
  readonly durationMsMax: number;
}

/** A request has the time of its start, and an insert that of its acknowledgement. */
export type LoadEvent =
  | { readonly kind: "response"; readonly atMs: number; readonly url: string; readonly body: string }
  | { readonly kind: "failure"; readonly atMs: number; readonly url: string; readonly error: string }
  | { readonly kind: "insert"; readonly atMs: number; readonly id: number };

const REQUEST_STEP_MS = 100;
const INSERT_PAUSE_MS = 50;
const RECONNECT_PAUSE_MS = 100;
/** A powered-off server never closes its connections. This also limits the number of requests in progress. */
const ANSWER_MS_MAX = 4_000;

const plan = JSON.parse(process.argv[2] ?? "") as LoadPlan;
const deadlineMs = performance.now() + plan.durationMsMax;
const isRunning = (): boolean => !process.stdin.readableEnded && performance.now() < deadlineMs;
let nextId = plan.firstId;

function report(event: LoadEvent): void {
  console.log(JSON.stringify(event));
}

async function request(url: string): Promise<void> {
  const atMs = Date.now();
  let step = "connecting";
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, { agent: false, signal: AbortSignal.timeout(ANSWER_MS_MAX) }, resolve)
        .on("socket", (socket) => socket.once("connect", () => (step = "connected")))
        .on("error", reject);
    });
    const body = await text(response);
    if (response.statusCode === 200 && body.startsWith(plan.site)) report({ kind: "response", atMs, url, body });
    else report({ kind: "failure", atMs, url, error: `status ${response.statusCode}: ${body}` });
  } catch (error) {
    report({ kind: "failure", atMs, url, error: `${step}: ${String(error)}` });
  }
}

async function sendRequests(url: string, index: number): Promise<void> {
  await sleep((index * REQUEST_STEP_MS) / plan.urls.length);
  while (isRunning()) {
    void request(url);
    await sleep(REQUEST_STEP_MS);
  }
}

/** Inserts over one connection until it fails. An ID is never sent twice, because its insert may have committed. */
async function insert([program = "", ...args]: readonly string[]): Promise<void> {
  const psql = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"] });
  const closed = once(psql, "close");
  // If psql exits, that shows as a missing answer.
  psql.stdin.on("error", () => undefined);
  const answers = createInterface(psql.stdout)[Symbol.asyncIterator]();
  while (isRunning()) {
    const id = nextId++;
    psql.stdin.write(`INSERT INTO ledger VALUES (${id}) RETURNING id;\n`);
    const timer = setTimeout(() => psql.kill("SIGKILL"), ANSWER_MS_MAX);
    const answer = await answers.next();
    clearTimeout(timer);
    if (answer.value !== `${id}`) break;
    report({ kind: "insert", atMs: Date.now(), id });
    await sleep(INSERT_PAUSE_MS);
  }
  psql.kill("SIGKILL");
  await closed;
}

async function sendInserts(): Promise<void> {
  for (let turn = 0; isRunning(); turn++) {
    await insert(plan.psqlCommands[turn % plan.psqlCommands.length] ?? []);
    await sleep(RECONNECT_PAUSE_MS);
  }
}

process.stdin.resume();
await Promise.all([...plan.urls.map(sendRequests), sendInserts()]);
process.stdin.destroy();
