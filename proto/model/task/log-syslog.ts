// The options of the syslog log driver.

import { invalid } from "../../base/errors.ts";
import type { LogConfig } from "../../gen/specs.ts";

export const SYSLOG_OPTIONS: readonly string[] = [
  "syslog-address",
  "syslog-facility",
  "syslog-format",
  "syslog-tls-ca-cert",
  "syslog-tls-cert",
  "syslog-tls-key",
  "syslog-tls-skip-verify",
];

export type SyslogAddress =
  | { readonly scheme: "unix" | "unixgram"; readonly path: string }
  | { readonly scheme: "udp" | "tcp" | "tcp+tls"; readonly host: string; readonly port: number };

const FORMATS = ["", "rfc3164", "rfc5424", "rfc5424micro"] as const;

export interface SyslogSettings {
  readonly address: SyslogAddress;
  readonly facility: number;
  readonly format: (typeof FORMATS)[number];
}

/** By number, as in RFC 5424. 12 to 15 have no name. */
const FACILITIES = [
  ..."kern user mail daemon auth syslog lpr news uucp cron authpriv ftp 12 13 14 15".split(" "),
  ..."local0 local1 local2 local3 local4 local5 local6 local7".split(" "),
];
const DEFAULT_PORT = 514;
const SOCKET_PATH_MAX = 107;

/** Throws InvalidArgument. */
export function syslogSettings(options: LogConfig["options"]): SyslogSettings {
  const { "syslog-address": address = "", "syslog-facility": name = "", "syslog-format": formatName = "" } = options;
  const facility = /^\d{1,2}$/.test(name) ? Number(name) : FACILITIES.indexOf(name || "daemon");
  if (FACILITIES[facility] === undefined)
    throw invalid(`invalid syslog facility "${name}": use a name such as daemon or local0, or a number up to 23`);
  const format = FORMATS.find((each) => each === formatName);
  if (format === undefined)
    throw invalid(`invalid syslog format "${formatName}": use rfc3164, rfc5424 or rfc5424micro`);
  return { address: addressOf(address || "unixgram:///dev/log"), facility, format };
}

function addressOf(text: string): SyslogAddress {
  const [, scheme, rest = ""] = /^([a-z+]+):\/\/(.+)$/.exec(text) ?? [];
  const isPath = /^\/[^\0]+$/.test(rest) && Buffer.byteLength(rest) <= SOCKET_PATH_MAX;
  if ((scheme === "unix" || scheme === "unixgram") && isPath) return { scheme, path: rest };
  const [, v6, name, digits] = /^(?:\[([\da-f:.]+)\]|([\w.-]+))?(?::(\d{1,5}))?\/?$/i.exec(rest) ?? [];
  const port = Number(digits ?? DEFAULT_PORT);
  const isHost = (v6 ?? name ?? digits) !== undefined && port >= 1 && port <= 65_535;
  if ((scheme === "udp" || scheme === "tcp" || scheme === "tcp+tls") && isHost)
    return { scheme, host: v6 ?? name ?? "127.0.0.1", port };
  throw invalid(
    `invalid syslog address "${text}": use udp://, tcp:// or tcp+tls:// with HOST:PORT, or unix:// or unixgram:// with a path`,
  );
}
