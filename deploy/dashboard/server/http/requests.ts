// Answers HTTP requests for the public files and for single sign-on, and decides which of them may open the WebSocket.

import { type IncomingMessage, STATUS_CODES, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { errorText } from "../../../../proto/base/errors.ts";
import { SOCKET_PATH } from "../../api/protocol.ts";
import { SSO_PATH } from "../../api/sso.ts";
import { ASSETS_PATH, type Asset, type Assets, type Encoding } from "./assets.ts";
import type { Origins } from "./origins.ts";
import type { SsoEndpoint } from "./sso.ts";

interface Site {
  readonly assets: Assets;
  readonly origins: Origins;
  readonly sso: SsoEndpoint | undefined;
}

export interface Problem {
  readonly status: number;
  readonly message: string;
}

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "worker-src 'none'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
];
const HEADERS = {
  "cache-control": "no-store",
  "content-security-policy": POLICY.join("; "),
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};
const TEXT = "text/plain; charset=utf-8";
// The allowed names are not listed, because the site that rebinds its name can read this.
const WRONG_HOST: Problem = {
  status: 421,
  message: 'the dashboard is not served under this host name: use the address in the link from "tsswarm dashboard"',
};

/** Never rejects. */
export async function serveRequest(
  { assets, origins, sso }: Site,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const fail = ({ message, status }: Problem): void =>
    void response.writeHead(status, { ...HEADERS, "content-type": TEXT, allow: "GET, HEAD" }).end(`${message}\n`);
  const origin = origins.ofHost(request.headers.host);
  if (sso !== undefined && origin !== undefined && request.method === "POST" && request.url === SSO_PATH) {
    await sso(request, origin).then(
      (json) => response.writeHead(200, { ...HEADERS, "content-type": "application/json" }).end(json),
      (error: unknown) => fail({ status: 400, message: errorText(error) }),
    );
    return;
  }
  const asset = origin === undefined ? WRONG_HOST : findAsset(assets, request);
  if ("status" in asset) {
    fail(asset);
    return;
  }
  const encoding = chooseEncoding(request.headers["accept-encoding"] ?? "");
  try {
    const body = await asset.body(encoding);
    response.writeHead(200, {
      ...HEADERS,
      ...(asset !== assets.page && { "cache-control": "public, max-age=31536000, immutable" }),
      ...(encoding !== "identity" && { "content-encoding": encoding }),
      "content-length": body.length,
      "content-type": asset.type,
      vary: "accept-encoding",
    });
    response.end(body);
  } catch (error) {
    fail({ status: 500, message: errorText(error) });
  }
}

function findAsset(assets: Assets, { method, url = "" }: IncomingMessage): Asset | Problem {
  if (method !== "GET" && method !== "HEAD") return { status: 405, message: "only GET and HEAD are allowed" };
  // The page routes every other path itself.
  if (!url.startsWith(ASSETS_PATH)) return assets.page;
  return assets.files.get(url) ?? { status: 404, message: "no such file in this version: reload the page" };
}

function chooseEncoding(header: string): Encoding {
  const accepted = new Set(
    header
      .split(",")
      .filter((each) => !/q=0(\.0*)?$/.test(each.trim()))
      .map((each) => each.split(";")[0]?.trim()),
  );
  return (["br", "gzip"] as const).find((each) => accepted.has(each)) ?? "identity";
}

/** Browsers let any site open a WebSocket, and only name it in the Origin header. */
export function upgradeProblem(origins: Origins, { headers, url }: IncomingMessage): Problem | undefined {
  const origin = origins.ofHost(headers.host);
  if (origin === undefined) return WRONG_HOST;
  if (url !== SOCKET_PATH) return { status: 404, message: `the WebSocket is at ${SOCKET_PATH}` };
  // Node would read and discard a body, which the WebSocket's limits do not count.
  if (headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) !== 0)
    return { status: 400, message: "a WebSocket handshake has no body" };
  if (headers.origin === origin) return undefined;
  return { status: 403, message: `only the dashboard's own page may connect: the Origin header must be ${origin}` };
}

export function rejectUpgrade(transport: Duplex, { message, status }: Problem): void {
  const headers = Object.entries({ ...HEADERS, "content-type": TEXT, connection: "close" });
  const lines = [`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}`, ...headers.map((each) => each.join(": "))];
  transport.on("error", () => transport.destroy());
  transport.end(`${lines.join("\r\n")}\r\n\r\n${message}\n`, () => transport.destroy());
}
