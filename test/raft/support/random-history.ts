// Generates histories of one register with several clients. Calls overlap, and some never return but may take effect
// later.

import type { RegisterAnswer, RegisterCall } from "../../support/raft/jepsen-log.ts";
import type { Operation } from "../../support/raft/linearizability.ts";
import { SeededRandom } from "./random.ts";

export type RegisterOperation = Operation<RegisterCall, RegisterAnswer>;

export interface HistoryOptions {
  readonly seed: number;
  readonly clients: number;
  readonly calls: number;
  /** The number of distinct values. Fewer values make it harder to tell which call wrote one. */
  readonly values: number;
  /** The percentage of writes that never return. */
  readonly unseenPercent: number;
}

interface Call {
  readonly calledAt: number;
  readonly input: RegisterCall;
  /** Set once the call has taken effect. */
  output?: RegisterAnswer;
  returned?: { readonly at: number; readonly output: RegisterAnswer };
}

/** Generates a linearizable history: every call takes effect at a single instant. */
export function randomHistory(options: HistoryOptions): readonly RegisterOperation[] {
  const random = new SeededRandom(options.seed);
  const calls: Call[] = [];
  const late: Call[] = [];
  let open: Call[] = [];
  let value: number | null = null;
  let now = 0;
  const happen = (call: Call): void => {
    const { input } = call;
    if (input.kind === "read") {
      call.output = { value };
      return;
    }
    const swapped = input.kind === "write" || value === input.from;
    if (swapped) value = input.kind === "write" ? input.value : input.to;
    call.output = { swapped };
  };
  while (calls.length < options.calls || open.length > 0) {
    const call = random.pick(open);
    if (calls.length < options.calls && open.length < options.clients && random.chance(40)) {
      const begun: Call = { calledAt: (now += 1), input: randomCall(random, options.values) };
      calls.push(begun);
      open.push(begun);
    } else if (call !== undefined && call.input.kind !== "read" && random.chance(options.unseenPercent)) {
      open = open.filter((other) => other !== call);
      if (call.output === undefined && random.chance(50)) late.push(call);
    } else if (call?.output !== undefined) {
      open = open.filter((other) => other !== call);
      call.returned = { at: (now += 1), output: call.output };
    } else if (call !== undefined) happen(call);
    if (late.length > 0 && random.chance(5)) happen(late.splice(random.below(late.length), 1)[0] as Call);
  }
  return calls.map(({ calledAt, input, returned }) => ({ calledAt, input, ...(returned && { returned }) }));
}

function randomCall(random: SeededRandom, values: number): RegisterCall {
  const kind = random.pick(["read", "write", "cas"] as const);
  if (kind === "write") return { kind, value: random.below(values) };
  return kind === "cas" ? { kind, from: random.below(values), to: random.below(values) } : { kind: "read" };
}
