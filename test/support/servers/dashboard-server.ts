// The dashboard's server on loopback, with a manual clock, a small page and stand-ins for the cluster.

import { on, once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import type { TestContext } from "node:test";
import { WebSocket } from "ws";
import {
  type PageMessage,
  SIGN_IN_FRAGMENT,
  SOCKET_PATH,
  type ServerMessage,
} from "../../../deploy/dashboard/api/protocol.ts";
import type { Access } from "../../../deploy/dashboard/server/access.ts";
import { type Dashboard, type DashboardOptions, openDashboard } from "../../../deploy/dashboard/server/dashboard.ts";
import type { AccountCalls } from "../../../deploy/dashboard/server/sessions.ts";
import { ManualClock } from "../time/manual-clock.ts";

export const PAGE = '<script type="module" src="/assets/main-A.js"></script>';

export function fakeAccess(cluster = "test", signal: AbortSignal = new AbortController().signal): Access {
  const connect = (): never => {
    throw new Error("there is no daemon");
  };
  return { cluster, connect, env: undefined, signal };
}

/** Its views show the name of the cluster, and its streams repeat their input. */
export function fakeAccount({ cluster, signal }: Access): AccountCalls {
  return {
    signal,
    prefetch: () => undefined,
    async *view(_request, stop) {
      yield { value: cluster };
      if (!stop.aborted) await once(stop, "abort");
    },
    async *stream({ input }) {
      yield* input;
    },
  };
}

export interface TestPage {
  readonly socket: WebSocket;
  readonly send: (message: PageMessage) => void;
  /** Skips heartbeats. Undefined once the socket is closed. */
  readonly next: () => Promise<ServerMessage | undefined>;
  /** The close code. */
  readonly closed: Promise<number>;
}

export interface TestServer {
  readonly dashboard: Dashboard;
  readonly clock: ManualClock;
  readonly url: URL;
  readonly connect: () => Promise<TestPage>;
  readonly signIn: (access?: Access) => Promise<TestPage & { readonly session: string }>;
}

export async function openTestServer(t: TestContext, options: Partial<DashboardOptions> = {}): Promise<TestServer> {
  const assetsDir = mkdtempSync(`${tmpdir()}/tsswarm-assets-`);
  t.after(() => rmSync(assetsDir, { recursive: true }));
  const files = { "index.html": PAGE, "main-A.js": "script", "main-A.js.map": "map" };
  for (const [name, text] of Object.entries(files)) writeFileSync(`${assetsDir}/${name}`, text);
  const clock = new ManualClock();
  const listen = { host: "127.0.0.1", port: 0 };
  const dashboard = await openDashboard({ listen, ...options }, { accountOf: fakeAccount, assetsDir, clock });
  t.after(() => dashboard.close());
  const url = new URL("/", dashboard.link(fakeAccess()));
  const signIn: TestServer["signIn"] = async (access = fakeAccess()) => {
    const page = await connectPage(url);
    page.send({ type: "hello", link: new URL(dashboard.link(access)).hash.slice(SIGN_IN_FRAGMENT.length) });
    const answer = await page.next();
    if (answer?.type !== "welcome") throw new Error(`the sign-in failed: ${JSON.stringify(answer)}`);
    return { ...page, session: answer.session };
  };
  return { dashboard, clock, url, connect: () => connectPage(url), signIn };
}

async function connectPage(url: URL): Promise<TestPage> {
  const socket = new WebSocket(new URL(SOCKET_PATH, url), { origin: url.origin });
  const messages = on(socket, "message", { close: ["close"] });
  const closed = new Promise<number>((resolve) => socket.once("close", resolve));
  await once(socket, "open");
  const next: TestPage["next"] = async () => {
    const result = await messages.next();
    if (result.done === true) return undefined;
    const message = JSON.parse(String(result.value[0])) as ServerMessage;
    return message.type === "heartbeat" ? next() : message;
  };
  return { socket, send: (message) => socket.send(JSON.stringify(message)), next, closed };
}
