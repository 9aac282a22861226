// Validates the messages of a page, and encodes the patches for it.

import { isObject } from "../../../../proto/base/json.ts";
import { diff } from "../../api/patch.ts";
import type { PageMessage, ViewState } from "../../api/protocol.ts";

type Check = (value: unknown) => boolean;

const MAX_PARAMS = 64;
/** The range of a Date. */
const MAX_TIME_MS = 8.64e15;

const isShortText: Check = (value) => typeof value === "string" && value.length <= 128;
const isTime: Check = (value) => typeof value === "number" && Math.abs(value) <= MAX_TIME_MS;
const isParams: Check = (value) =>
  isObject(value) &&
  Object.keys(value).length <= MAX_PARAMS &&
  Object.values(value).every((each) => typeof each === "string");
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);

const id: Check = Number.isSafeInteger;
const FIELDS: Readonly<Record<PageMessage["type"], Readonly<Record<string, Check>>>> = {
  challenge: { sessionId: isShortText, nonce: isShortText },
  hello: { session: optional(isShortText), link: optional(isShortText) },
  "sign-out": {},
  view: { id, name: isShortText, params: isParams, atMs: optional(isTime) },
  stream: { id, name: isShortText, params: isParams },
  input: { id, value: (value) => value !== undefined },
  ack: { id },
  close: { id },
};

/** Returns undefined for an invalid message. Unknown fields are dropped. */
export function parseMessage(text: string): PageMessage | undefined {
  let message: unknown;
  try {
    message = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (!isObject(message)) return undefined;
  const { type } = message;
  if (typeof type !== "string" || !Object.hasOwn(FIELDS, type)) return undefined;
  const fields = Object.entries(FIELDS[type as PageMessage["type"]]);
  if (!fields.every(([name, check]) => check(message[name]))) return undefined;
  return { type, ...Object.fromEntries(fields.map(([name]) => [name, message[name]])) } as PageMessage;
}

type State = ViewState<unknown>;

const NO_STATE: State = {};
const patches = new WeakMap<State, WeakMap<State, string | undefined>>();

/** Returns JSON, or undefined if nothing changed. A user's pages get the same state objects, so they share the work. */
export function encodePatch({
  next,
  sent,
}: {
  readonly sent: State | undefined;
  readonly next: State;
}): string | undefined {
  const known = patches.get(next) ?? new WeakMap<State, string | undefined>();
  patches.set(next, known);
  const key = sent ?? NO_STATE;
  if (!known.has(key)) {
    const patch = diff(sent, next);
    known.set(key, patch === undefined ? undefined : JSON.stringify(patch));
  }
  return known.get(key);
}
