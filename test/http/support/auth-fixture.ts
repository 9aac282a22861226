// A route with forward authentication, and a service that answers for it.

import { once } from "node:events";
import { type IncomingMessage, type RequestListener, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { RouteOptions, type RouteOptions_ForwardAuth } from "../../../proto/gen/route-specs.ts";
import { type RouteEntry, RouteResources } from "../../../proto/gen/routes.ts";
import { route } from "../../support/fixtures/routing-table.ts";

export interface AuthService {
  readonly id: string;
  readonly port: number;
  readonly seen: IncomingMessage[];
  handle: RequestListener;
}

export function guardedRoute(auth: Partial<RouteOptions_ForwardAuth> = {}, htpasswd = ""): RouteEntry {
  const headers = ["remote-user", "remote-groups", "x-forwarded-user", "authorization"];
  const forwardAuth = { service: "sso", port: 9091, path: "/api/authz/forward-auth?a=b", headers, ...auth };
  const options = { ...RouteOptions.create(), forwardAuth, basicAuthSecret: htpasswd && "users" };
  return route("web", { options }, { resources: { ...RouteResources.create(), forwardAuthRouteId: "sso", htpasswd } });
}

/** Responds as Authelia documents it: with the user of a session, or with a redirect to its portal. */
export const authelia: RequestListener = ({ headers }, response) => {
  const [proto, host, uri] = ["proto", "host", "uri"].map((name) => String(headers[`x-forwarded-${name}`]));
  if (headers.cookie?.includes("session=ann") === true) response.writeHead(200, { "Remote-User": "ann" }).end("200 OK");
  else response.writeHead(302, { Location: `https://sso.test/?rd=${proto}://${host}${uri}` }).end("Found");
};

export async function authService(t: TestContext, id: string): Promise<AuthService> {
  const server = createServer({ maxHeaderSize: 128 * 1024 });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const service: AuthService = { id, port: (server.address() as AddressInfo).port, seen: [], handle: authelia };
  server.on("request", (request, response) => {
    service.seen.push(request);
    service.handle(request, response);
  });
  return service;
}
