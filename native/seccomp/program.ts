// Compiles a profile to BPF. Each architecture gets a binary search on the system call number, with verdicts and
// argument comparisons at the leaves. Blocks are self-contained and built back to front, so every jump is forward and
// has a known length.

import { invalid } from "../../proto/base/errors.ts";
import {
  ARCH_OFFSET,
  type Block,
  JUMP_ALWAYS,
  JUMP_EQUAL,
  JUMP_GREATER_EQUAL,
  NUMBER_OFFSET,
  encode,
  jump,
  load,
  verdict,
} from "./bpf.ts";
import { ruleBlock } from "./args.ts";
import { type Verdict, defaultVerdict, ruleVerdict } from "./actions.ts";
import type { SpecSeccomp } from "../container/runtime-spec.ts";
import { type SyscallTable, syscallTables } from "./syscalls.ts";

/** The kernel's limit, BPF_MAXINSNS. */
const INSTRUCTIONS_MAX = 4096;
const KILL_PROCESS = 0x80000000;
const FAIL_ENOSYS = 0x00050000 | 38;
/** Set in x32 system call numbers, which share the x86_64 architecture value. */
const X32_BIT = 0x40000000;

/** The start of 32-bit ARM's private system calls. All others are numbered from 0. */
const ARM_PRIVATE_BASE = 0xf0000;

type Rule = SpecSeccomp["syscalls"][number];

/** The code for the system calls from `first` up to the next leaf. */
interface Leaf {
  readonly first: number;
  readonly block: Block;
}

/** Returns the encoded program for an architecture. Throws InvalidArgument. */
export function assemble(profile: SpecSeccomp, arch: string): Uint8Array {
  const tables = syscallTables(arch);
  if (tables.length === 0) throw invalid(`seccomp is not supported on ${arch}`);
  const wanted = tables.filter((table) => profile.architectures?.includes(table.architecture) ?? true);
  const program = wanted.reduceRight<Block>((rest, table) => {
    const own = [load(NUMBER_OFFSET), ...x32Guard(table), ...search(leaves(profile, table))];
    // Enter the block if the architecture matches. Skipping it needs a long jump, because blocks are large.
    return [jump(JUMP_EQUAL, { value: table.auditArch, yes: 1, no: 0 }), farJump(own.length), ...own, ...rest];
  }, verdict(KILL_PROCESS));
  const whole = [load(ARCH_OFFSET), ...program];
  if (whole.length > INSTRUCTIONS_MAX)
    throw invalid(
      `the seccomp profile needs ${whole.length} instructions but the kernel allows ${INSTRUCTIONS_MAX}; use fewer rules`,
    );
  return encode(whole);
}

function farJump(distance: number): Block[number] {
  return { code: JUMP_ALWAYS, value: distance, yes: 0, no: 0 };
}

/** Fails any number that has the x32 bit set, including -1. */
function x32Guard(table: SyscallTable): Block {
  if (table.architecture !== "SCMP_ARCH_X86_64") return [];
  return [jump(JUMP_GREATER_EQUAL, { value: X32_BIT, yes: 0, no: 1 }), ...verdict(FAIL_ENOSYS)];
}

/** Returns the leaves in number order. Unlisted calls get the default verdict, and equal neighbors are merged. */
function leaves(profile: SpecSeccomp, table: SyscallTable): readonly Leaf[] {
  const fallback = defaultVerdict(profile);
  const unknown = profile.defaultAction === "SCMP_ACT_ERRNO" ? FAIL_ENOSYS : fallback;
  const found: { first: number; block: Block; plain: Verdict | undefined }[] = [];
  const put = (first: number, block: Block, plain: Verdict | undefined): void => {
    const last = found.at(-1);
    if (last !== undefined && plain !== undefined && last.plain === plain) return;
    found.push({ first, block, plain });
  };
  const byNumber = rulesByNumber(profile, table);
  const newest = Math.max(...[...byNumber.keys()].filter((number) => number < ARM_PRIVATE_BASE));
  let next = 0;
  for (const number of [...new Set(table.numbers.values())].sort((a, b) => a - b)) {
    const rules = byNumber.get(number) ?? [];
    // The profile cannot have known these numbers, so answer like a kernel that does not implement them.
    if (number > next) put(next, verdict(unknown), unknown);
    next = number + 1;
    if (rules.length === 0) {
      const result = number > newest ? unknown : fallback;
      put(number, verdict(result), result);
      continue;
    }
    const plain = rules.find((rule) => (rule.args ?? []).length === 0);
    const result = plain === undefined ? undefined : ruleVerdict(plain);
    if (result !== undefined) put(number, verdict(result), result);
    else put(number, [...rules.flatMap(ruleBlock), ...verdict(fallback)], undefined);
  }
  put(next, verdict(unknown), unknown);
  return found;
}

/** Like libseccomp, this drops rules whose verdict is the default. */
function rulesByNumber(profile: SpecSeccomp, table: SyscallTable): ReadonlyMap<number, readonly Rule[]> {
  const byNumber = new Map<number, Rule[]>();
  for (const rule of profile.syscalls) {
    if (ruleVerdict(rule) === defaultVerdict(profile)) continue;
    for (const name of rule.names) {
      const number = table.numbers.get(name);
      // Skip names that this architecture lacks or that are newer than the table.
      if (number === undefined) continue;
      const rules = byNumber.get(number) ?? [];
      rules.push(rule);
      byNumber.set(number, rules);
    }
  }
  return byNumber;
}

function search(sorted: readonly Leaf[]): Block {
  const [only] = sorted;
  if (only !== undefined && sorted.length === 1) return only.block;
  const middle = sorted.length >> 1;
  const low = search(sorted.slice(0, middle));
  const high = search(sorted.slice(middle));
  const value = sorted[middle]?.first ?? 0;
  if (low.length <= 255) return [jump(JUMP_GREATER_EQUAL, { value, yes: low.length, no: 0 }), ...low, ...high];
  return [jump(JUMP_GREATER_EQUAL, { value, yes: 0, no: 1 }), farJump(low.length), ...low, ...high];
}
