// Checks that an installed `tsswarm dashboard` finds and serves its page.

import assert from "node:assert/strict";
import { type SpawnOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { linkSockets } from "../../../proto/base/socket-links.ts";

/** The packages that are bundled into the dashboard's page and server. */
export const DASHBOARD_PACKAGES: readonly string[] = ["preact", "uplot", "@xterm/xterm", "@xterm/addon-fit", "ws"];

/** `program` is the path of tsswarm. Its daemon is a stand-in that only answers the ping. */
export async function checkServesPage(program: string, options: SpawnOptions): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-ping-"));
  const socket = join(dir, "daemon.sock");
  const daemon = createServer((_request, response) => response.writeHead(200, { swarm: "active/manager" }).end());
  await once(daemon.listen({ path: socket, readableAll: true, writableAll: true }), "listening");
  linkSockets({ api: socket, rpc: join(dir, "absent.sock") });
  chmodSync(dir, 0o755);
  const args = ["--host", `unix://${socket}`, "dashboard", "--port", "0"];
  const child = spawn(program, args, { ...options, stdio: "pipe", timeout: 120_000 });
  const closed = once(child, "close");
  let errors = "";
  child.stderr.on("data", (data: Buffer) => (errors += data.toString()));
  try {
    const link = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
    assert.ok(link.done !== true, errors);
    await checkFiles(new URL("/", link.value));
  } finally {
    child.kill();
    daemon.close();
    await closed.finally(() => rmSync(dir, { recursive: true }));
  }
}

/** Requests the page and every file that it can load. */
async function checkFiles(page: URL): Promise<void> {
  const paths = new Set([page.pathname]);
  for (const path of paths) {
    const response = await fetch(new URL(path, page));
    assert.equal(response.status, 200, path);
    for (const [, name] of (await response.text()).matchAll(/"(?:\.|\/assets)\/(\w+-\w+\.(?:js|css|svg))"/g))
      paths.add(`/assets/${name}`);
  }
  for (const file of [/main-\w+\.js/, /main-\w+\.css/, /plot-\w+\.js/, /screen-\w+\.js/])
    assert.match([...paths].join(), file);
}
