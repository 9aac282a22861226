// Finds the protocol and the ports that a firewall's rules name. The ports only decide whether a deploy suggests a
// command, so other conditions are ignored. Pure.

import { text } from "../network/netlink-bytes.ts";
import { NFTA, decode } from "../network/nftables-attributes.ts";
import { BASE, COMPARE, META, VERDICT } from "../network/nftables-expressions.ts";
import { type InputRule, type InputRules, type RuleExpression, isJump } from "./input-rules.ts";

export interface AllowedPorts {
  /** An IP protocol number, or undefined for all. */
  readonly protocol: number | undefined;
  readonly first: number;
  readonly last: number;
}

type Range = Omit<AllowedPorts, "protocol">;

const GREATER_OR_EQUAL = 5;
const IPV4_PROTOCOL_OFFSET = 9;
const UNCONDITIONAL: ReadonlySet<string> = new Set(["counter", "log", "immediate", "reject", "target"]);

/** The ports that some rule opens, if only to some sources, or all if the firewall accepts by default. */
export function allowedPorts(input: InputRules): readonly AllowedPorts[] {
  if (acceptsOthers(input, input.base.chain) ?? input.base.policy === VERDICT.ACCEPT)
    return [{ protocol: undefined, first: 1, last: 65_535 }];
  return [...input.chains.values()]
    .flat()
    .filter(({ target, verdict }) => verdict === VERDICT.ACCEPT || target === "ufw-user-limit-accept")
    .flatMap((rule) => portsOf(rule).map((range) => ({ protocol: protocolOf(rule), ...range })));
}

export function protocolOf({ parts }: InputRule): number | undefined {
  const at = parts.findIndex(
    (part) =>
      (part.name === "meta" && decode(NFTA.META, part.data).KEY?.readUInt32BE() === META.L4PROTO) ||
      loads(part, { base: BASE.network, offset: IPV4_PROTOCOL_OFFSET }),
  );
  return at < 0 ? undefined : compared(parts[at + 1], COMPARE.EQ)?.readUInt8();
}

/** Follows a packet that meets no condition. Undefined if it returns. The kernel allows no loops among chains. */
function acceptsOthers(input: InputRules, chain: string): boolean | undefined {
  for (const { expressions, target, verdict } of input.chains.get(chain) ?? []) {
    if (!expressions.every((name) => UNCONDITIONAL.has(name))) continue;
    if (verdict === VERDICT.ACCEPT) return true;
    if (verdict === VERDICT.DROP || target === "REJECT" || expressions.includes("reject")) return false;
    const outcome = isJump(verdict) ? acceptsOthers(input, target) : undefined;
    if (outcome !== undefined || verdict === VERDICT.GOTO || verdict === VERDICT.RETURN) return outcome;
  }
  return undefined;
}

function portsOf({ parts }: InputRule): readonly Range[] {
  return parts.flatMap((part, at): readonly Range[] => {
    if (part.name === "match") return matchedPorts(part);
    if (!loads(part, { base: BASE.transport, offset: 2 })) return [];
    const next = parts[at + 1];
    const range = decode(NFTA.RANGE, next?.name === "range" ? next.data : undefined);
    const only = compared(next, COMPARE.EQ);
    const first = only ?? compared(next, GREATER_OR_EQUAL) ?? decode(NFTA.DATA, range.FROM_DATA).VALUE;
    const last = only ?? decode(NFTA.DATA, range.TO_DATA).VALUE ?? compared(parts[at + 2], undefined);
    return first?.length === 2 && last?.length === 2
      ? [{ first: first.readUInt16BE(), last: last.readUInt16BE() }]
      : [];
  });
}

/** Reads struct xt_tcp, xt_udp or xt_multiport_v1. */
function matchedPorts({ data }: RuleExpression): readonly Range[] {
  const { INFO: info, NAME, REV } = decode(NFTA.MATCH, data);
  if (info === undefined) return [];
  if (["tcp", "udp"].includes(text(NAME))) {
    const [first, last] = [info.readUInt16LE(4), info.readUInt16LE(6)];
    return first === 0 ? [] : [{ first, last }];
  }
  if (text(NAME) !== "multiport" || REV?.readUInt32BE() !== 1 || info[0] === 0) return [];
  return Array.from({ length: info[1] ?? 0 }, (_, at) => ({
    first: info.readUInt16LE(2 + at * 2),
    last: info.readUInt16LE(2 + (info[32 + at] === 0 ? at : at + 1) * 2),
  }));
}

function loads({ data, name }: RuleExpression, from: { readonly base: number; readonly offset: number }): boolean {
  const { BASE: base, OFFSET } = decode(NFTA.PAYLOAD, name === "payload" ? data : undefined);
  return base?.readUInt32BE() === from.base && OFFSET?.readUInt32BE() === from.offset;
}

/** The value of a comparison with this operator, or with any. */
function compared(part: RuleExpression | undefined, operator: number | undefined): Buffer | undefined {
  const { DATA, OP } = decode(NFTA.CMP, part?.name === "cmp" ? part.data : undefined);
  return operator === undefined || OP?.readUInt32BE() === operator ? decode(NFTA.DATA, DATA).VALUE : undefined;
}
