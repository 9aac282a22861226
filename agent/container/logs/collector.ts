// Describes where the journald and syslog drivers send a container's lines, and formats the lines as Docker does.

import type { NumberedLine } from "../../../native/index.ts";
import { unlessInvalid } from "../../../proto/base/errors.ts";
import { printLogTimestamp } from "../../../proto/base/log-timestamp.ts";
import type { LogConfig } from "../../../proto/gen/specs.ts";
import { type LoggedContainer, logAttributes, logTag } from "../../../proto/model/task/log-attributes.ts";
import { type SyslogSettings, syslogSettings } from "../../../proto/model/task/log-syslog.ts";

/** It is stored with the log, which can outlive the container. */
export type Collector =
  | { readonly driver: "journald"; readonly fields: Readonly<Record<string, string>> }
  | ({
      readonly driver: "syslog";
      readonly tag: string;
      readonly hostname: string;
      readonly tls: TlsFiles;
    } & SyslogSettings);

/** Paths on the node. */
export interface TlsFiles {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly skipsVerify: boolean;
}

const SEVERITY = { error: 3, info: 6 } as const;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
const NEWLINE = Buffer.from("\n");

/** Returns undefined for other drivers, and for invalid syslog options, which the service was warned about. */
export function collectorOf({ driver, options }: LogConfig, container: LoggedContainer): Collector | undefined {
  const { hostname, id, imageName, name } = container;
  if (driver !== "journald" && driver !== "syslog") return undefined;
  const tag = logTag(options, container) ?? id.slice(0, 12);
  if (driver === "journald") {
    const attributes = Object.entries(logAttributes(options, container))
      .map(([key, value]) => [journalName(key), value] as const)
      .filter(([key]) => key !== "");
    const identity = { CONTAINER_ID: id.slice(0, 12), CONTAINER_ID_FULL: id, CONTAINER_NAME: name };
    const own = { ...identity, CONTAINER_TAG: tag, SYSLOG_IDENTIFIER: tag, IMAGE_NAME: imageName };
    return { driver, fields: { ...own, ...Object.fromEntries(attributes) } };
  }
  const settings = unlessInvalid(() => syslogSettings(options));
  const { "syslog-tls-ca-cert": ca, "syslog-tls-cert": cert, "syslog-tls-key": key } = options;
  const skipsVerify = !["false", "0", undefined].includes(options["syslog-tls-skip-verify"]);
  const tls = { ca, cert, key, skipsVerify };
  return settings && { driver, tag: tag.replaceAll("\n", " "), hostname, tls, ...settings };
}

/** Returns a function that formats one line. It returns undefined for a line that the driver omits. */
export function formatterOf(collector: Collector): (line: NumberedLine) => Buffer | undefined {
  if (collector.driver === "syslog") return (line) => syslogMessage(collector, line);
  const fixed = Buffer.concat(Object.entries(collector.fields).map(([key, value]) => field(key, Buffer.from(value))));
  return (line) => {
    const partial = line.partial ? "CONTAINER_PARTIAL_MESSAGE=true\n" : "";
    const own = `PRIORITY=${severityOf(line)}\nSYSLOG_TIMESTAMP=${printLogTimestamp(line.atUs)}\nCONTAINER_LOG_ORDINAL=${line.number}\n${partial}`;
    return Buffer.concat([field("MESSAGE", line.data), Buffer.from(own), fixed]);
  };
}

function severityOf({ stderr }: NumberedLine): number {
  return stderr ? SEVERITY.error : SEVERITY.info;
}

function journalName(key: string): string {
  const name = key.replaceAll(/[^a-z\d]/gi, "_");
  return name.replace(/^_+/, "").toUpperCase();
}

/** The binary form of journald's native protocol, in which a value may contain anything. */
function field(name: string, value: Buffer): Buffer {
  const length = Buffer.alloc(8);
  length.writeUInt32LE(value.length);
  return Buffer.concat([Buffer.from(`${name}\n`), length, value, NEWLINE]);
}

function syslogMessage(collector: Collector & { readonly driver: "syslog" }, line: NumberedLine): Buffer | undefined {
  if (line.data.length === 0) return undefined;
  const { address, facility, format, hostname, tag } = collector;
  const priority = `<${facility * 8 + severityOf(line)}>`;
  if (format === "" || format === "rfc3164") {
    const head = `${priority}${localStamp(line.atUs)} ${format === "" ? "" : `${hostname} `}${tag}[${process.pid}]: `;
    return Buffer.concat([Buffer.from(head), line.data, NEWLINE]);
  }
  const time = printLogTimestamp(line.atUs).slice(0, format === "rfc5424" ? 19 : 26);
  const head = Buffer.from(`${priority}1 ${time}Z ${hostname} ${tag} ${process.pid} ${tag} - `);
  // RFC 5425 frames a message with its length.
  const frame = address.scheme === "tcp+tls" ? `${head.length + line.data.length + 1} ` : "";
  return Buffer.concat([Buffer.from(frame), head, line.data, NEWLINE]);
}

/** "Jan  2 15:04:05" in the node's time zone. */
function localStamp(atUs: number): string {
  const date = new Date(Math.floor(atUs / 1_000));
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map((part) => String(part).padStart(2, "0"));
  return `${MONTHS[date.getMonth()]} ${String(date.getDate()).padStart(2)} ${time.join(":")}`;
}
