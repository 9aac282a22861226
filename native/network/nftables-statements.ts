// nftables expressions that modify a packet or its connection, pick a backend or leave the chain.
// nftables-expressions.ts has the ones that load and compare. Pure.

import { u16be } from "./netlink-bytes.ts";
import { NFTA, NFT_OBJECT_CT_TIMEOUT, dataValue, expression } from "./nftables-attributes.ts";
import {
  BASE,
  type Expression,
  type HeaderBytes,
  VERDICT,
  VERDICT_REGISTER,
  compare,
  verdict,
} from "./nftables-expressions.ts";

const NAT_TYPE = { source: 0, destination: 1 } as const;
const REJECT_TYPE = { tcpReset: 1, unreachable: 2 } as const;
const PORT_UNREACHABLE = 1;
const SOCKET_TRANSPARENT = 0;
const FIB_RESULT = { OIF: 1, ADDRTYPE: 3 } as const;
const FIB_FLAG = { SADDR: 1, DADDR: 2, IIF: 8, PRESENT: 32 } as const;

/** Keys of `conntrack` and `setConntrack`. */
export const CT = { STATE: 0, DIRECTION: 1, STATUS: 2, MARK: 3, ZONE: 17 } as const;
export const DIRECTION = { ORIGINAL: 0, REPLY: 1 } as const;

/** register := data */
export function immediate(register: number, data: Uint8Array): Expression {
  return expression("immediate", NFTA.IMMEDIATE, { DREG: register, DATA: dataValue(data) });
}

/** Sets packet metadata, such as the mark, from a register. */
export function setMeta(key: number, register: number): Expression {
  return expression("meta", NFTA.META, { KEY: key, SREG: register });
}

/** Sets the connection's mark or zone from a register. A zone can be limited to one direction. */
export function setConntrack(
  what: { readonly key: number; readonly direction?: number },
  register: number,
): Expression {
  return expression("ct", NFTA.CT, {
    KEY: what.key,
    DIRECTION: what.direction === undefined ? undefined : Buffer.from([what.direction]),
    SREG: register,
  });
}

/** Gives a new connection the timeouts of a policy, unless that is for another protocol. */
export function setTimeouts(policy: string): Expression {
  return expression("objref", NFTA.OBJREF, { IMM_TYPE: NFT_OBJECT_CT_TIMEOUT, IMM_NAME: policy });
}

/** Sets header bytes from a register, without updating any checksum. */
export function setPayload(to: HeaderBytes, register: number): Expression {
  const CHECKSUM_NONE = 0;
  return expression("payload", NFTA.PAYLOAD, {
    BASE: BASE[to.base],
    OFFSET: to.offset,
    LEN: to.length,
    SREG: register,
    CSUM_TYPE: CHECKSUM_NONE,
  });
}

/** Loads a counter that cycles from 0 to `modulus - 1`, in host byte order. */
export function numberIncrement(modulus: number, register: number): Expression {
  const TYPE_INCREMENT = 0;
  return expression("numgen", NFTA.NG, { DREG: register, MODULUS: modulus, TYPE: TYPE_INCREMENT, OFFSET: 0 });
}

/** Matches a packet for which an ordinary, non-transparent socket is listening or connected. */
export function hasSocket(register: number): readonly Expression[] {
  return [
    expression("socket", NFTA.SOCKET, { KEY: SOCKET_TRANSPARENT, DREG: register }),
    compare(register, Buffer.from([0])),
  ];
}

/** Loads one byte that says whether there is a route to the destination address. */
export function fibDestinationPresent(register: number): Expression {
  return fib({ result: FIB_RESULT.OIF, flags: FIB_FLAG.DADDR | FIB_FLAG.PRESENT }, register);
}

/** Loads the incoming interface's index if it has a route back to the source address, and otherwise 0. */
export function fibReversePath(register: number): Expression {
  return fib({ result: FIB_RESULT.OIF, flags: FIB_FLAG.SADDR | FIB_FLAG.IIF }, register);
}

/** Loads the destination address's type, which is RTN_LOCAL (2) if the incoming interface has that address. */
export function fibDestinationTypeOnInterface(register: number): Expression {
  return fib({ result: FIB_RESULT.ADDRTYPE, flags: FIB_FLAG.DADDR | FIB_FLAG.IIF }, register);
}

function fib(query: { readonly result: number; readonly flags: number }, register: number): Expression {
  return expression("fib", NFTA.FIB, { DREG: register, RESULT: query.result, FLAGS: query.flags });
}

/** Rejects the packet with a TCP reset, or with an ICMP error of its family. */
export function reject(answer: keyof typeof REJECT_TYPE): Expression {
  return expression("reject", NFTA.REJECT, {
    TYPE: REJECT_TYPE[answer],
    ICMP_CODE: answer === "unreachable" ? Buffer.from([PORT_UNREACHABLE]) : undefined,
  });
}

export function notrack(): Expression {
  return expression("notrack", {}, {});
}

export interface Translation {
  readonly to: "source" | "destination";
  /** FAMILY.IPV4 or FAMILY.IPV6. */
  readonly family: number;
  /** `address` and `port` are register numbers. */
  readonly address: number;
  readonly port?: number | undefined;
}

/** Rewrites the source or destination to the registers' values. Works in tables of any family. */
export function translate({ to, family, address, port }: Translation): Expression {
  const FLAG_SPECIFIED = 2;
  return expression("nat", NFTA.NAT, {
    TYPE: NAT_TYPE[to],
    FAMILY: family,
    REG_ADDR_MIN: address,
    REG_PROTO_MIN: port,
    FLAGS: port === undefined ? undefined : FLAG_SPECIFIED,
  });
}

/** Returns to the calling chain. In a base chain, this applies the policy. */
export function returned(): Expression {
  return verdict(VERDICT.RETURN);
}

/** Continues in another chain and then returns. */
export function jump(chain: string): Expression {
  return verdict(VERDICT.JUMP, chain);
}

/** Continues in another chain without returning. */
export function goto(chain: string): Expression {
  return verdict(VERDICT.GOTO, chain);
}

/** Matches if the key is in the set, or with `not`, if it is absent. */
export function inSet(set: { readonly name: string; readonly from: number; readonly not?: boolean }): Expression {
  const FLAG_INVERTED = 1;
  return expression("lookup", NFTA.LOOKUP, {
    SET: set.name,
    SREG: set.from,
    FLAGS: set.not === true ? FLAG_INVERTED : undefined,
  });
}

/** Applies the map's verdict for the key. If the key is missing, the next rule runs. */
export function verdictOfMap(map: { readonly name: string; readonly from: number }): Expression {
  return expression("lookup", NFTA.LOOKUP, { SET: map.name, SREG: map.from, DREG: VERDICT_REGISTER });
}

/**
 * The mechanisms for queueing packets: the native expression, or iptables' NFQUEUE target on kernels built without it.
 */
export const QUEUE_KINDS = ["queue", "target"] as const;

/** Sends the packet to a queue, or lets it continue if nothing is listening. */
export function queue(kind: (typeof QUEUE_KINDS)[number], number: number): Expression {
  const [ONE, BYPASS, REVISION] = [1, 1, 3];
  if (kind === "queue")
    return expression("queue", NFTA.QUEUE, { NUM: u16be(number), TOTAL: u16be(ONE), FLAGS: u16be(BYPASS) });
  const info = Buffer.alloc(8);
  info.writeUInt16LE(number, 0);
  info.writeUInt16LE(ONE, 2);
  info.writeUInt16LE(BYPASS, 4);
  return expression("target", NFTA.TARGET, { NAME: "NFQUEUE", REV: REVISION, INFO: info });
}

/** Adds the key to a dynamic set (see addCache). The rule stops if the set is full. */
export function addToSet(set: { readonly name: string; readonly from: number }): Expression {
  const OPERATION_ADD = 0;
  return expression("dynset", NFTA.DYNSET, { SET_NAME: set.name, OP: OPERATION_ADD, SREG_KEY: set.from });
}

/** Looks up a key in an anonymous map from the same batch (see addAnonymousMap). */
export function lookupAnonymous(map: { readonly id: number; readonly from: number; readonly to: number }): Expression {
  return expression("lookup", NFTA.LOOKUP, { SET: ANONYMOUS_MAP, SREG: map.from, DREG: map.to, SET_ID: map.id });
}

/** The kernel fills in the number. */
export const ANONYMOUS_MAP = "__map%d";
