// Parses a daemon's address: unix://PATH, tcp://HOST[:PORT] or ssh://[USER@]HOST[:PORT].

import { isIPv6 } from "node:net";
import { invalid } from "../../../proto/base/errors.ts";
import { socketPathOf } from "./selection.ts";

interface Address {
  /** As the user wrote it. */
  readonly url: string;
  /** An IPv6 address has no brackets. */
  readonly host: string;
}

export type TcpEndpoint = Address & { readonly kind: "tcp"; readonly port: number };
export type SshEndpoint = Address & {
  readonly kind: "ssh";
  readonly user: string | undefined;
  readonly port: number | undefined;
};
export type Endpoint =
  | TcpEndpoint
  | SshEndpoint
  | { readonly kind: "unix"; readonly url: string; readonly path: string };

const TLS_PORT = 2376;
/** Names cannot start with a dash or hold shell syntax, because ssh may put them into a ProxyCommand. */
const ADDRESS = /^(tcp|ssh):\/\/(?:(\w[\w.@+-]*)@)?(?:(\w[\w.-]*)|\[([\da-fA-F:.]+)\])(?::(\d{1,5}))?\/?$/;

/** Throws InvalidArgument. */
export function parseEndpoint(url: string): Endpoint {
  const path = socketPathOf(url);
  if (path !== undefined) return { kind: "unix", url, path };
  const [, kind, user, name, ipv6, digits] = ADDRESS.exec(url) ?? [];
  const host = ipv6 !== undefined && isIPv6(ipv6) ? ipv6 : name;
  const port = digits === undefined ? undefined : Number(digits);
  if (host !== undefined && port !== 0 && (port ?? 0) <= 65_535) {
    if (kind === "ssh") return { kind, url, host, port, user };
    if (user === undefined) return { kind: "tcp", url, host, port: port ?? TLS_PORT };
  }
  const redacted = url.replace(/^(\w+:\/\/[^:@]*):.*@/, "$1:***@");
  throw invalid(
    `invalid daemon address ${JSON.stringify(redacted)}: use ssh://[USER@]HOST[:PORT], tcp://HOST:PORT or unix:///PATH`,
  );
}
