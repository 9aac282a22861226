// A process that opens one overview page per user context on standard input, and prints a line once all have their data.
// Browsers run on other hosts, so a page is only its WebSocket: it opens the same views, and acknowledges each patch.

import { json } from "node:stream/consumers";
import { WebSocket } from "ws";
import { DATA_VARIABLE } from "../../../deploy/client/contexts/selection.ts";
import { connectUntil } from "../../../deploy/cli/dashboard/source.ts";
import { applyPatch } from "../../../deploy/dashboard/api/patch.ts";
import {
  type PageMessage,
  SIGN_IN_FRAGMENT,
  SOCKET_PATH,
  type ServerMessage,
  type ViewState,
} from "../../../deploy/dashboard/api/protocol.ts";

const VIEWS = ["status", "overview", "problems", "nodeHealth", "clusterUsage"];

async function openPage(context: unknown): Promise<void> {
  const call = new AbortController();
  const local = await connectUntil({ env: { [DATA_VARIABLE]: JSON.stringify(context) } }, call.signal).local();
  const { hash, origin } = new URL((await local.createDashboardLink({}, { signal: call.signal })).url);
  call.abort();
  const socket = new WebSocket(origin.replace("http", "ws") + SOCKET_PATH, { origin, rejectUnauthorized: false });
  const send = (message: PageMessage): void => socket.send(JSON.stringify(message));
  const states = new Map<number, ViewState<unknown>>();
  const loaded = Promise.withResolvers<undefined>();
  socket.on("open", () => send({ type: "hello", link: hash.slice(SIGN_IN_FRAGMENT.length) }));
  socket.on("close", () => fail("the socket was closed"));
  socket.on("message", (data: Buffer) => {
    const message = JSON.parse(data.toString()) as ServerMessage;
    if (message.type === "welcome") VIEWS.forEach((name, at) => send({ type: "view", id: at + 1, name, params: {} }));
    else if (message.type === "patch") {
      const state = applyPatch(states.get(message.id), message.patch) as ViewState<unknown>;
      if (state.error !== undefined) fail(state.error.message);
      if (state.value !== undefined && states.set(message.id, state).size === VIEWS.length) loaded.resolve(undefined);
      send({ type: "ack", id: message.id });
    } else if (message.type !== "heartbeat") fail(data.toString());
  });
  await loaded.promise;
}

function fail(reason: string): never {
  throw new Error(`a page failed: ${reason}`);
}

for (const context of (await json(process.stdin)) as readonly unknown[]) await openPage(context);
console.log("open");
