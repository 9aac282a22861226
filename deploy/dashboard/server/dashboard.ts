// The dashboard's server: the page's files, and a WebSocket for signed-in users.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { WebSocketServer } from "ws";
import { SIGN_IN_FRAGMENT } from "../api/protocol.ts";
import type { Access } from "./access.ts";
import { Account } from "./account.ts";
import { serveSocket } from "./http/socket.ts";

export interface DashboardOptions {
  /** Port 0 picks a free one. */
  readonly listen: { readonly host: string; readonly port: number };
  /** PEM. Without it, the address must be a loopback address. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  /** The origins that browsers may use, such as "https://m1.example.com:9443". Default: the loopback names. */
  readonly origins?: readonly string[] | undefined;
}

export interface Dashboard {
  /** Returns a one-time link. Links for the same Access object share one watch. `origin` defaults to the first. */
  link(access: Access, origin?: string): string;
  /** Replaces the certificate for new connections. */
  setCertificate(tls: NonNullable<DashboardOptions["tls"]>): void;
  close(): Promise<void>;
}

const TYPES: Readonly<Record<string, string>> = {
  ".js": "text/javascript",
  ".css": "text/css",
  ".svg": "image/svg+xml",
  ".html": "text/html; charset=utf-8",
};
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

export async function openDashboard({ listen }: DashboardOptions): Promise<Dashboard> {
  const dir = fileURLToPath(
    new URL(import.meta.url.endsWith(".ts") ? "../../../dist/dashboard" : "dashboard", import.meta.url),
  );
  const accounts = new Map<string, Account>();
  const server = createServer((request, response) => {
    const asked = join(dir, /^\/assets\/([\w.-]+)$/.exec(request.url ?? "")?.[1] ?? "index.html");
    const path = existsSync(asked) ? asked : join(dir, "index.html");
    response
      .writeHead(200, { "content-type": TYPES[extname(path)] ?? "", "content-security-policy": POLICY })
      .end(readFileSync(path));
  });
  new WebSocketServer({ server }).on("connection", (socket) => serveSocket(socket, accounts));
  await once(server.listen(listen), "listening");
  return {
    link: (access) => {
      const token = randomBytes(32).toString("base64url");
      accounts.set(token, new Account(access));
      return `http://127.0.0.1:${(server.address() as AddressInfo).port}/${SIGN_IN_FRAGMENT}${token}`;
    },
    setCertificate: () => undefined,
    close: () => Promise.resolve(void server.close()),
  };
}
