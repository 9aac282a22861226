// nftables rule expressions, as `nft` would compile them. Registers are 4 bytes wide and numbered from 8. The 16-byte
// registers 1 to 4 alias the same memory. Pure.

import type { Attribute } from "./netlink-bytes.ts";
import { NFTA, dataValue, encode, expression } from "./nftables-attributes.ts";

/** A rule is a list of these. */
export type Expression = Attribute;

export const VERDICT = { DROP: 0, ACCEPT: 1, JUMP: -3, GOTO: -4, RETURN: -5 } as const;
export const META = {
  PROTOCOL: 1,
  MARK: 3,
  IIF: 4,
  OIF: 5,
  IIFNAME: 6,
  OIFNAME: 7,
  NFPROTO: 15,
  L4PROTO: 16,
  PKTTYPE: 19,
  IIFGROUP: 21,
  OIFGROUP: 22,
  IIFKIND: 26,
} as const;
export const COMPARE = { EQ: 0, NEQ: 1 } as const;
export const VERDICT_REGISTER = 0;
const INTERFACE_NAME_BYTES = 16;

/** Loads packet metadata, such as the protocol or interface name, into a register. */
export function meta(key: number, register: number): Expression {
  return expression("meta", NFTA.META, { DREG: register, KEY: key });
}

/** The header that an offset is relative to. */
export const BASE = { link: 0, network: 1, transport: 2 } as const;

export interface HeaderBytes {
  readonly base: keyof typeof BASE;
  readonly offset: number;
  readonly length: number;
}

export function payload(from: HeaderBytes, register: number): Expression {
  return expression("payload", NFTA.PAYLOAD, {
    DREG: register,
    BASE: BASE[from.base],
    OFFSET: from.offset,
    LEN: from.length,
  });
}

export function compare(register: number, data: Uint8Array, operator: number = COMPARE.EQ): Expression {
  return expression("cmp", NFTA.CMP, { SREG: register, OP: operator, DATA: dataValue(data) });
}

/** register := register & mask */
export function mask(register: number, bits: Uint8Array): Expression {
  const operands = { MASK: dataValue(bits), XOR: dataValue(new Uint8Array(bits.length)) };
  return expression("bitwise", NFTA.BITWISE, { SREG: register, DREG: register, LEN: bits.length, ...operands });
}

/** Loads the routing table's type of the destination address, such as RTN_LOCAL (2). */
export function fibDestinationType(register: number): Expression {
  const RESULT_ADDRTYPE = 3;
  const FLAG_DADDR = 2;
  return expression("fib", NFTA.FIB, { DREG: register, RESULT: RESULT_ADDRTYPE, FLAGS: FLAG_DADDR });
}

/** Loads a connection's state bits, direction, status bits or mark. `key` is a CT value. */
export function conntrack(key: number, register: number): Expression {
  return expression("ct", NFTA.CT, { DREG: register, KEY: key });
}

/** Loads the port that the connection's first packet was sent to, before any translation. */
export function originalPort(register: number): Expression {
  const [KEY_PROTO_DST, ORIGINAL] = [12, 0];
  return expression("ct", NFTA.CT, { DREG: register, KEY: KEY_PROTO_DST, DIRECTION: Buffer.from([ORIGINAL]) });
}

/** Looks up a key in a map. The rule does not match if the key is missing. */
export function lookup(map: { readonly name: string; readonly from: number; readonly to: number }): Expression {
  return expression("lookup", NFTA.LOOKUP, { SET: map.name, SREG: map.from, DREG: map.to });
}

export function masquerade(): Expression {
  return expression("masq", {}, {});
}

/** Encodes a verdict for an expression or an element of a verdict map. JUMP and GOTO need a chain. */
export function verdictData(code: number, chain?: string): readonly Attribute[] {
  return encode(NFTA.DATA, { VERDICT: encode(NFTA.VERDICT, { CODE: code, CHAIN: chain }) });
}

export function verdict(code: number, chain?: string): Expression {
  return expression("immediate", NFTA.IMMEDIATE, { DREG: VERDICT_REGISTER, DATA: verdictData(code, chain) });
}

/** Pads an interface name with zeros, as rules compare it. */
export function interfaceName(name: string): Buffer {
  const bytes = Buffer.alloc(INTERFACE_NAME_BYTES);
  bytes.write(name);
  return bytes;
}
