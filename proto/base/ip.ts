// Parses, compares and formats IPv4 and IPv6 addresses and subnets.

import { defined } from "./assert.ts";

/** A subnet, or a single address if `prefix` equals `bits`. */
export interface IpRange {
  readonly bits: 32 | 128;
  /** May have host bits set, as in "10.0.0.7/24". `networkOf` clears them. */
  readonly address: bigint;
  readonly prefix: number;
}

const IPV4 = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/;
const IPV6_GROUPS = 8;

/** Parses an address or a CIDR subnet. An IPv4-mapped address (`::ffff:10.0.0.7`) is read as IPv4. */
export function parseIpRange(text: string): IpRange | undefined {
  const [, ip = "", length] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const v4 = parseIpv4(ip.replace(/^::ffff:/i, ""));
  const address = v4 ?? parseIpv6(ip);
  const bits = v4 === undefined ? 128 : 32;
  const prefix = length === undefined ? bits : Number(length);
  return address === undefined || prefix > bits ? undefined : { bits, address, prefix };
}

/** Like `parseIpRange`, but requires a prefix length. */
export function parseCidr(text: string): IpRange | undefined {
  return text.includes("/") ? parseIpRange(text) : undefined;
}

/** Like `parseIpRange`, but rejects a prefix length. */
export function parseAddress(text: string): IpRange | undefined {
  return text.includes("/") ? undefined : parseIpRange(text);
}

/** Like `parseIpRange`, for text that was already validated. Throws if it is invalid. */
export function toIpRange(text: string): IpRange {
  return defined(parseIpRange(text), `a valid IP address in "${text}"`);
}

function parseIpv4(text: string): bigint | undefined {
  const octets = IPV4.exec(text)?.slice(1).map(Number);
  if (octets === undefined || octets.some((octet) => octet > 255)) return undefined;
  return BigInt(octets.reduce((sum, octet) => sum * 256 + octet, 0));
}

function parseIpv6(text: string): bigint | undefined {
  const halves = text.split("::");
  const [head = [], tail = []] = halves.map((half) => (half === "" ? [] : half.split(":")));
  const omitted = IPV6_GROUPS - head.length - tail.length;
  if (halves.length > 2 || (halves.length === 2 ? omitted < 1 : omitted !== 0)) return undefined;
  const groups = [...head, ...Array.from({ length: omitted }, () => "0"), ...tail];
  if (!groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group))) return undefined;
  return BigInt(`0x${groups.map((group) => group.padStart(4, "0")).join("")}`);
}

/** Clears the host bits. */
export function networkOf(range: IpRange): IpRange {
  return { ...range, address: range.address & netmaskOf(range).address };
}

/** The mask as an address: 255.255.0.0 for a /16. */
export function netmaskOf({ bits, prefix }: IpRange): IpRange {
  return { bits, address: ((1n << BigInt(prefix)) - 1n) << BigInt(bits - prefix), prefix: bits };
}

/** Whether every address of `inner` is in `outer`. */
export function covers(outer: IpRange, inner: IpRange): boolean {
  if (outer.bits !== inner.bits || inner.prefix < outer.prefix) return false;
  const hostBits = BigInt(outer.bits - outer.prefix);
  return outer.address >> hostBits === inner.address >> hostBits;
}

export function overlaps(a: IpRange, b: IpRange): boolean {
  return covers(a, b) || covers(b, a);
}

/** Whether `text`, an address with an optional port, is in the range. */
export function isInRange(text: string, range: IpRange): boolean {
  const host = /^\[([^\]]*)\](?::\d+)?$/.exec(text)?.[1] ?? /^([\d.]+):\d+$/.exec(text)?.[1] ?? text;
  const address = parseAddress(host);
  return address !== undefined && covers(range, address);
}

/** The canonical form (RFC 5952 for IPv6), which is also how the kernel lists addresses. */
export function printAddress(ip: Pick<IpRange, "bits" | "address">): string {
  return ipText(toBytes(ip));
}

export function printCidr(range: IpRange): string {
  return `${printAddress(range)}/${range.prefix}`;
}

/** 4 or 16 bytes in network order. */
export function toBytes({ bits, address }: Pick<IpRange, "bits" | "address">): Buffer {
  return Buffer.from(address.toString(16).padStart(bits / 4, "0"), "hex");
}

/**
 * Encodes a valid address for the kernel, without its zone ("%eth0"). Text with a colon always gives 16 bytes, even an
 * IPv4-mapped address, because callers choose the address family by the colon.
 */
export function ipBytes(text: string): Buffer {
  const ip = toIpRange(text.replace(/%.*/, ""));
  const isMapped = ip.bits === 32 && text.includes(":");
  return toBytes(isMapped ? { bits: 128, address: (0xffffn << 32n) | ip.address } : ip);
}

/** Formats 4 or 16 bytes as `printAddress` does. */
export function ipText(bytes: Uint8Array): string {
  if (bytes.length !== 16) return bytes.subarray(0, 4).join(".");
  const groups = Buffer.from(bytes).toString("hex").match(/.{4}/g) ?? [];
  const text = groups.map((group) => group.replace(/^0{1,3}/, "")).join(":");
  const [zeros] = [...text.matchAll(/\b0(?::0)+\b/g)].sort((a, b) => b[0].length - a[0].length);
  if (zeros === undefined) return text;
  return `${text.slice(0, zeros.index).replace(/:$/, "")}::${text.slice(zeros.index + zeros[0].length + 1)}`;
}

/** "10.0.0.2/24" becomes "10.0.0.2". */
export function stripPrefixLength(address: string): string {
  return address.split("/", 1)[0] ?? address;
}

/** `host` may also be a name. */
export function joinHostPort({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

export function familyOf(address: string): "v4" | "v6" {
  return address.includes(":") ? "v6" : "v4";
}
