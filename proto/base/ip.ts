// IPv4 and IPv6 addresses and subnets as numbers, on which allocators can do arithmetic. ipaddr.js parses and prints them.

import ipaddr from "ipaddr.js";
import { defined } from "./assert.ts";

/** A subnet, or a single address if `prefix` equals `bits`. */
export interface IpRange {
  readonly bits: 32 | 128;
  /** May have host bits set, as in "10.0.0.7/24". `networkOf` clears them. */
  readonly address: bigint;
  readonly prefix: number;
}

/** ipaddr.js also accepts the forms of inet_aton ("1.2.3", "0x7f.1"), zones and an embedded IPv4 address. */
const IPV4 = /^\d{1,3}(?:\.\d{1,3}){3}$/;
const IPV6 = /^[0-9a-f]{0,4}(?::[0-9a-f]{0,4}){2,8}$/i;
/** ipaddr.js would read an octet with these as octal, and stored addresses mean it as decimal. */
const LEADING_ZEROS = /\b0+(?=\d)/g;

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
  if (!IPV4.test(text)) return undefined;
  const octets = unlessMalformed(() => ipaddr.IPv4.parse(text.replace(LEADING_ZEROS, "")).octets);
  return octets && BigInt(octets.reduce((sum, octet) => sum * 256 + octet, 0));
}

function parseIpv6(text: string): bigint | undefined {
  if (!IPV6.test(text)) return undefined;
  return unlessMalformed(() => ipaddr.IPv6.parse(text).parts)?.reduce((sum, part) => (sum << 16n) | BigInt(part), 0n);
}

function unlessMalformed<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch {
    // ipaddr.js throws a plain Error for malformed text, and asking `isValid` first would parse it twice.
    return undefined;
  }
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
  return new ipaddr.IPv6([...bytes]).toRFC5952String();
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
