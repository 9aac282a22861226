// Parses Redis and Redis Sentinel URLs. Errors never quote the URL, because a mistyped one can have the password
// anywhere.

import { SwarmError } from "../../base/errors.ts";
import { joinHostPort } from "../../base/ip.ts";

export interface RedisUrl {
  readonly isTls: boolean;
  /** The server, or the Sentinels. */
  readonly hosts: readonly { readonly host: string; readonly port: number }[];
  readonly username: string;
  readonly password: string;
  readonly db: number;
  readonly sentinel: { readonly master: string; readonly username: string; readonly password: string } | undefined;
}

const LENGTH_MAX = 8_192;
const SENTINELS_MAX = 9;
const PARTS = /^redis(s?)(\+sentinel)?:\/\/(?:([^?]*)@)?([^/?@]*)\/?([^?@]*?)\/?(?:\?([^@]*))?$/i;
const HOST = /^(?:\[([\da-f]*:[\da-f:.]{1,44})\]|(\w[\w.-]{0,252}))(?::(\d{1,5}))?$/i;

/** Throws InvalidArgument. */
export function parseRedisUrl(text: string): RedisUrl {
  if (text.length > LENGTH_MAX) throw invalid(`it is longer than ${LENGTH_MAX} characters`);
  if (!/^rediss?(\+sentinel)?:\/\//i.test(text))
    throw invalid("it must start with redis://, rediss://, redis+sentinel:// or rediss+sentinel://");
  if (/[\s\p{Cc}]/u.test(text))
    throw invalid("it must be one line without whitespace; write a space in a password as %20");
  const parts = PARTS.exec(text);
  if (parts === null) throw invalid("in a password, write ? as %3F and @ as %40");
  const [, tls, bySentinel, login = "", hostList = "", path = "", query = ""] = parts;
  const hosts = hostList.split(",").map((host) => hostOf(host, bySentinel === undefined ? 6379 : 26_379));
  // As in redis-cli, credentials without a colon are a password.
  const colon = login.indexOf(":");
  const username = decoded(login.slice(0, Math.max(0, colon)));
  const common = { isTls: tls !== "", hosts, username, password: decoded(login.slice(colon + 1)) };
  if (bySentinel === undefined) {
    if (hosts.length > 1) throw invalid("multiple hosts require Sentinel: redis+sentinel://HOST,HOST/MASTER");
    if (query !== "") throw invalid("query options are not supported; for TLS use rediss://");
    return { ...common, db: databaseOf(path), sentinel: undefined };
  }
  const [master = "", ...db] = path.split("/");
  if (!/^[\w.-]+$/.test(master)) throw invalid("the master name is missing: use redis+sentinel://HOST,HOST/MASTER");
  if (hosts.length > SENTINELS_MAX) throw invalid(`it lists more than ${SENTINELS_MAX} Sentinels`);
  return { ...common, db: databaseOf(db.join("/")), sentinel: { master, ...sentinelLogin(query) } };
}

/** Formats the URL without credentials. */
export function redisAddress({ db, hosts, isTls, sentinel }: RedisUrl): string {
  const scheme = `${isTls ? "rediss" : "redis"}${sentinel === undefined ? "" : "+sentinel"}`;
  const where = hosts.map(joinHostPort).join(",");
  return `${scheme}://${where}${sentinel === undefined ? "" : `/${sentinel.master}`}${db === 0 ? "" : `/${db}`}`;
}

function hostOf(text: string, defaultPort: number): RedisUrl["hosts"][number] {
  const [, ipv6, host = ipv6, digits] = HOST.exec(text) ?? [];
  const port = Number(digits ?? defaultPort);
  if (host === undefined)
    throw invalid("bad or missing host: use redis://:PASSWORD@HOST:PORT, with an IPv6 address in [ ]");
  if (port < 1 || port > 65_535) throw invalid("the port must be from 1 to 65535");
  return { host, port };
}

function databaseOf(text: string): number {
  if (!/^\d{0,5}$/.test(text)) throw invalid("the database must be a number, such as /0");
  return Number(text);
}

function sentinelLogin(query: string): { readonly username: string; readonly password: string } {
  const login = { username: "", password: "" };
  for (const option of query === "" ? [] : query.split("&")) {
    const [, name, value = ""] = /^sentinel(Username|Password)=(.*)$/.exec(option) ?? [];
    if (name === undefined) throw invalid("the only options are sentinelUsername and sentinelPassword; write & as %26");
    login[name === "Username" ? "username" : "password"] = decoded(value);
  }
  return login;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (error) {
    throw error instanceof URIError ? invalid("in a password, write % as %25") : error;
  }
}

function invalid(why: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid Redis URL: ${why}`);
}
