// Reads a service's `ports`, converting the short form "[ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]" and its ranges to the
// long form. It does not check whether a port can be published.

import { isIP } from "node:net";
import { asWarning } from "../../../../proto/base/warning.ts";
import { expandPortRange } from "../../../../proto/parse/port-range.ts";
import { sortedBy } from "../location.ts";
import type { Port } from "../types.ts";
import { type Field, composeOnly, fields, list, noteComposeOnly, located, fieldError } from "./field.ts";
import { count, text, word } from "./values.ts";

const longPort = fields({
  name: composeOnly(text),
  mode: text,
  host_ip: composeOnly(text),
  target: count,
  published,
  protocol: text,
  app_protocol: composeOnly(text),
});

const SHORT = /^(?:(?:(\[[^\]]*\]|.*):)?([\d-]*):)?([\d-]+)(?:\/(tcp|udp|sctp|))?$/i;

export function ports(field: Field): readonly Port[] {
  const items = list((item) => (item.node.kind === "mapping" ? [longPort(item)] : shortPorts(item)))(field).flat();
  if (field.reading.dialect === "stack") return items;
  return items.map((port) => ({ mode: "ingress", ...port, protocol: port.protocol ?? "tcp" }));
}

/** A number. Compose also accepts a range, meaning any one port in it. */
function published(field: Field): number | string {
  const value = field.node.kind === "string" ? text(field) : "0";
  if (value !== "" && !/^\d+-\d+$/.test(value)) return count(field);
  noteComposeOnly(field);
  return value === "" ? 0 : value;
}

function shortPorts(field: Field): readonly Port[] {
  const written = word(field);
  const bad = (why: string): Error =>
    fieldError(field, `Does not match format 'ports': "${written.slice(0, 80)}": ${why}`);
  const [, bracketed = "", outer = "", inner, suffix = ""] = (written.length > 200 ? null : SHORT.exec(written)) ?? [];
  if (inner === undefined) throw bad("use [PUBLISHED:]TARGET[/PROTOCOL], such as 8080:80 or 53:53/udp");
  const address = bracketed.replace(/^\[(.*)\]$/, "$1");
  if (address !== "" && isIP(address) === 0) throw bad(`invalid IP address "${address}"`);
  const targets = expandPortRange(inner);
  const outers = outer === "" ? targets.map(() => 0) : expandPortRange(outer);
  if (targets.length === 0 || outers.length === 0)
    throw bad("ports must be at most 65535, and ranges must be ascending");
  if (targets.length > 1 && targets.length !== outers.length) throw bad("the two ranges must have the same length");
  field.reading.spend(field.node.at, outers.length * 2);
  const protocol = suffix === "" ? "tcp" : suffix.toLowerCase();
  const port = (from: number | string, index: number): Port =>
    located(field, {
      mode: "ingress",
      host_ip: address,
      target: targets[index] ?? targets[0],
      published: from,
      protocol,
    });
  const isCompose = field.reading.dialect === "compose";
  if (isCompose && outers.length > targets.length) return [port(outer, 0)];
  if (!isCompose && hasHostIp({ host_ip: address }))
    field.reading.warnings.add(
      field.node.at,
      asWarning(
        "port-address-ignored",
        `the IP address in ${written} is not supported: services listen on all addresses`,
      ),
    );
  return sortedBy(outers.map(port), ({ target }) => String(target));
}

export function hasHostIp({ host_ip: address = "" }: Port): boolean {
  return !["", "0.0.0.0", "::"].includes(address);
}
