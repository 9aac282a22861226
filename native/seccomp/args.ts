// Compiles conditions on system call arguments. Arguments are 64-bit and BPF is 32-bit, so each is compared in halves.

import { invalid } from "../../proto/base/errors.ts";
import { never } from "../../proto/base/assert.ts";
import {
  AND,
  ARGS_OFFSET,
  type Block,
  JUMP_EQUAL,
  JUMP_GREATER,
  JUMP_GREATER_EQUAL,
  jump,
  load,
  verdict,
} from "./bpf.ts";
import { ruleVerdict } from "./actions.ts";
import type { SeccompArg, SpecSeccomp } from "../container/runtime-spec.ts";

const ARGS = 6;

/**
 * Emits code that returns the rule's verdict if all arguments match, and otherwise falls through. As in runc, the
 * conditions are alternatives if an argument appears more than once.
 */
export function ruleBlock(rule: SpecSeccomp["syscalls"][number]): Block {
  const args = rule.args ?? [];
  const repeated = new Set(args.map((arg) => arg.index)).size < args.length;
  const groups = repeated ? args.map((arg) => [arg]) : [args];
  return groups.flatMap((group) => group.reduceRight<Block>(before, verdict(ruleVerdict(rule))));
}

/** Prepends a comparison that skips `rest` if it fails. */
function before(rest: Block, arg: SeccompArg): Block {
  return [...comparison(arg, rest.length), ...rest];
}

/** Falls through on a match, and otherwise skips the `miss` instructions that follow. */
function comparison(arg: SeccompArg, miss: number): Block {
  if (!Number.isInteger(arg.index) || arg.index < 0 || arg.index >= ARGS)
    throw invalid(`invalid system call argument index ${arg.index}: must be 0 to ${ARGS - 1}`);
  const low = load(ARGS_OFFSET + 8 * arg.index);
  const high = load(ARGS_OFFSET + 8 * arg.index + 4);
  const value = halves(arg.value);
  const equal = (half: number, no: number): Block[number] => jump(JUMP_EQUAL, { value: half, yes: 0, no });
  switch (arg.op) {
    case "SCMP_CMP_EQ":
      return [low, equal(value.low, 2 + miss), high, equal(value.high, miss)];
    case "SCMP_CMP_NE":
      return [low, equal(value.low, 2), high, jump(JUMP_EQUAL, { value: value.high, yes: miss, no: 0 })];
    case "SCMP_CMP_MASKED_EQ": {
      const wanted = halves(arg.valueTwo ?? 0);
      const mask = (half: number): Block[number] => ({ code: AND, value: half, yes: 0, no: 0 });
      return [
        low,
        mask(value.low),
        equal((wanted.low & value.low) >>> 0, 3 + miss),
        high,
        mask(value.high),
        equal((wanted.high & value.high) >>> 0, miss),
      ];
    }
    case "SCMP_CMP_GT":
    case "SCMP_CMP_GE":
      // The upper half decides unless it is equal, in which case the lower half does.
      return [
        high,
        jump(JUMP_GREATER, { value: value.high, yes: 3, no: 0 }),
        equal(value.high, 2 + miss),
        low,
        jump(arg.op === "SCMP_CMP_GT" ? JUMP_GREATER : JUMP_GREATER_EQUAL, { value: value.low, yes: 0, no: miss }),
      ];
    case "SCMP_CMP_LT":
    case "SCMP_CMP_LE":
      return [
        high,
        jump(JUMP_GREATER, { value: value.high, yes: 3 + miss, no: 0 }),
        equal(value.high, 2),
        low,
        jump(arg.op === "SCMP_CMP_LT" ? JUMP_GREATER_EQUAL : JUMP_GREATER, { value: value.low, yes: miss, no: 0 }),
      ];
    default:
      return never(arg.op);
  }
}

/** Splits a safe integer into two unsigned 32-bit halves. */
function halves(value: number): { readonly low: number; readonly high: number } {
  if (!Number.isSafeInteger(value) || value < 0)
    throw invalid(`${value} in a seccomp rule is not a whole number from 0 to 2^53 - 1`);
  return { low: value % 2 ** 32, high: Math.floor(value / 2 ** 32) };
}
