// Parses Jepsen logs of a single register: `INFO jepsen.util - <process> :invoke|:ok|:fail|:info :read|:write|:cas
// <value>`. Other lines (nemesis events, notes) are ignored.

import type { Model, Operation } from "./linearizability.ts";

export type RegisterCall =
  | { readonly kind: "read" }
  | { readonly kind: "write"; readonly value: number }
  | { readonly kind: "cas"; readonly from: number; readonly to: number };

/** The value read (null before the first write), or whether a compare-and-set succeeded. */
export type RegisterAnswer = { readonly value: number | null } | { readonly swapped: boolean };

/** The state before the first write. */
const EMPTY = "nil";

export const registerModel: Model<number | typeof EMPTY, RegisterCall, RegisterAnswer> = {
  initial: EMPTY,
  step: (state, call, answer) => {
    switch (call.kind) {
      case "read":
        if (answer === undefined || !("value" in answer)) return state;
        return state === (answer.value ?? EMPTY) ? state : null;
      case "write":
        return call.value;
      case "cas": {
        const swaps = state === call.from;
        if (answer !== undefined && "swapped" in answer && answer.swapped !== swaps) return null;
        return swaps ? call.to : state;
      }
    }
  },
  isRead: (call, answer) => call.kind === "read" || ("swapped" in answer && !answer.swapped),
};

type RegisterOperation = Operation<RegisterCall, RegisterAnswer>;

const LINE = /^INFO\s+jepsen\.util\s+-\s+(\d+)\s+:(invoke|ok|fail|info)\s+:(read|write|cas)\s+(.*?)\s*$/;

/** Calls that never returned, or returned `:info`, may have taken effect. Failed reads and writes did not. */
export function parseJepsenLog(text: string): readonly RegisterOperation[] {
  const operations: RegisterOperation[] = [];
  const open = new Map<string, { readonly calledAt: number; readonly input: RegisterCall }>();
  for (const [at, line] of text.split("\n").entries()) {
    const [, process = "", phase = "", name = "", value = ""] = LINE.exec(line) ?? [];
    if (process === "") continue;
    const call = open.get(process);
    if (phase === "invoke") {
      if (call !== undefined) operations.push(call);
      open.set(process, { calledAt: at, input: callOf(name, value) });
      continue;
    }
    if (call === undefined) throw new Error(`line ${at + 1}: process ${process} ends a call that it did not begin`);
    open.delete(process);
    const output = phase === "info" ? undefined : answerOf(call.input, { isOk: phase === "ok", value });
    if (output !== undefined) operations.push({ ...call, returned: { at, output } });
    else if (phase === "info" && call.input.kind !== "read") operations.push(call);
  }
  return [...operations, ...open.values()];
}

function callOf(name: string, value: string): RegisterCall {
  if (name === "read") return { kind: "read" };
  if (name === "write") return { kind: "write", value: whole(value) };
  const [, from = "", to = ""] = /^\[(\S+)\s+(\S+)\]$/.exec(value) ?? [];
  return { kind: "cas", from: whole(from), to: whole(to) };
}

/** Returns undefined if the call had no effect or carries no information. */
function answerOf(
  call: RegisterCall,
  { isOk, value }: { readonly isOk: boolean; readonly value: string },
): RegisterAnswer | undefined {
  // A compare-and-set that failed for a reason other than a mismatch has a keyword instead of its values.
  if (call.kind === "cas") return isOk || value.startsWith("[") ? { swapped: isOk } : undefined;
  if (!isOk) return undefined;
  return call.kind === "write" ? { swapped: true } : { value: value === "nil" ? null : whole(value) };
}

function whole(text: string): number {
  if (!/^-?\d+$/.test(text)) throw new Error(`${JSON.stringify(text)} is no whole number`);
  return Number(text);
}
