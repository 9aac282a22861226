// Helpers for benchmarks of routes: load from within a node, and the node's HAProxy.

import { execFile, spawn } from "node:child_process";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import {
  MASTER_SOCKET,
  type Processes,
  parseProcesses,
  sendCommand,
} from "../../../agent/router/process/master-socket.ts";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import { defined } from "../../../proto/base/assert.ts";
import type { BenchLab } from "./bench-lab.ts";
import type { HttpsLoad, HttpsResult } from "./https-client.ts";

export const HOST = "shop.example.com";
const CLIENT = fileURLToPath(new URL("./https-client.ts", import.meta.url));

/** The arguments of `nsenter` that run a program in m1's network. */
export function onManager(lab: BenchLab, ...words: readonly string[]): readonly string[] {
  return [`--net=/run/netns/${labNodePaths(lab.lab.name, "m1").netns}`, "--", ...words];
}

/** Returns a function that lets the load end, and resolves with its result. */
export function startLoad(lab: BenchLab, load: HttpsLoad): () => Promise<HttpsResult> {
  const words = onManager(lab, process.execPath, CLIENT, JSON.stringify(load));
  const child = spawn("nsenter", words, { stdio: ["pipe", "pipe", "inherit"] });
  const output = text(child.stdout);
  return async () => {
    child.stdin.end();
    return JSON.parse(await output) as HttpsResult;
  };
}

export async function internalCa(lab: BenchLab): Promise<string> {
  const env = { ...process.env, TSSWARM_HOST: `unix://${labNodePaths(lab.lab.name, "m1").socket}` };
  return (await promisify(execFile)(`${BIN_DIR}/tsswarm`, ["route", "ca"], { env })).stdout;
}

export async function haproxyOf(lab: BenchLab, signal: AbortSignal): Promise<Processes & { readonly current: number }> {
  const directory = join(labNodePaths(lab.lab.name, "m1").runDir, "router");
  const processes = defined(
    parseProcesses(await sendCommand({ directory, socket: MASTER_SOCKET, line: "show proc" }, signal)),
    "a master",
  );
  return { ...processes, current: defined(processes.current, "HAProxy has a worker") };
}
