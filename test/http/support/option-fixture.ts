// Routes with options, and the clients and tasks that their tests share.

import { once } from "node:events";
import type { AddressInfo, Server } from "node:net";
import type { TestContext } from "node:test";
import { WebSocket, WebSocketServer } from "ws";
import { RouteConfig_Http, RouteOptions } from "../../../proto/gen/route-specs.ts";
import { type RouteEntry, RouteResources } from "../../../proto/gen/routes.ts";
import { route } from "../../support/fixtures/routing-table.ts";
import type { FakeTask } from "./fake-task.ts";
import type { RouterFixture } from "./router-fixture.ts";

/** Serves HTTP as well as HTTPS. */
export function routeWith(name: string, options: Partial<RouteOptions>, entry: Partial<RouteEntry> = {}): RouteEntry {
  return route(name, { http: RouteConfig_Http.ALLOW, options: { ...RouteOptions.create(), ...options } }, entry);
}

export function headerList(headers: Readonly<Record<string, string>>): RouteOptions["requestHeaders"] {
  return Object.entries(headers).map(([name, value]) => ({ name, value }));
}

export function withPage(html: string): Pick<RouteEntry, "resources"> {
  return { resources: { ...RouteResources.create(), errorPage: Buffer.from(html) } };
}

export async function asTask(t: TestContext, server: Server): Promise<Pick<FakeTask, "id" | "port">> {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  return { id: `task${port}`, port };
}

export function echoWebSockets(server: FakeTask["server"]): void {
  new WebSocketServer({ server }).on("connection", (socket) => {
    socket.on("error", () => undefined).on("message", (data) => socket.send(data));
  });
}

/** Returns the reply to a message on a new WebSocket to a.test. */
export async function echo(f: RouterFixture, message: string): Promise<string> {
  const headers = { host: "a.test", "accept-encoding": "gzip" };
  const socket = new WebSocket(`ws://127.0.0.1:${f.ports.httpPort}`, { headers });
  await once(socket, "open");
  socket.send(message);
  const [reply] = (await once(socket, "message")) as [Buffer];
  socket.terminate();
  return String(reply);
}
