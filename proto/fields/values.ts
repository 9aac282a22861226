// The value types of the field table: how each is parsed from the text of a flag or a stack file, and how it is printed.

import { invalid } from "../base/errors.ts";
import { type IntegerRange, UINT32_MAX, parseInteger } from "../base/integer.ts";
import { parseBytes, parseCpus, parseDuration, printBytes, printCpus, printDuration } from "../base/units.ts";
import {
  CronSchedule_Concurrency as Concurrency,
  type DisconnectPolicy,
  EndpointSpec_Mode as EndpointMode,
  NamespaceMode,
  Placement_Strategy as Strategy,
  type Platform,
  type RebalancePolicy,
  RestartPolicy_Condition as Condition,
  UpdateConfig_FailureAction as Action,
  UpdateConfig_Order as Order,
  type VolumePolicy,
} from "../gen/specs.ts";
import type { AutoscalePolicy } from "../gen/route-specs.ts";
import { parseAffinity } from "../model/service/affinity.ts";
import { parseCron } from "../parse/cron.ts";
import { zoneOffset } from "../model/service/cron-next.ts";
import { USERNS_HOST, USERNS_PRIVATE } from "../model/task/userns.ts";
import { VOLUME_POLICIES } from "../model/volume/policy.ts";
import * as forms from "./text-forms.ts";
import { parseAutoscale, printAutoscale } from "./autoscale.ts";

/** What each type is in a spec. */
interface Values {
  string: string;
  boolean: boolean;
  integer: number;
  ratio: number;
  /** In milliseconds. */
  duration: number;
  bytes: number;
  /** In billionths of a CPU. */
  cpus: number;
  strings: readonly string[];
  map: Readonly<Record<string, string>>;
  cron: string;
  timeZone: string;
  affinities: readonly string[];
  platforms: readonly Platform[];
  disconnectPolicy: DisconnectPolicy;
  rebalancePolicy: RebalancePolicy;
  autoscalePolicy: AutoscalePolicy;
  concurrency: Concurrency;
  endpointMode: EndpointMode;
  pidMode: NamespaceMode;
  ipcMode: NamespaceMode;
  usernsMode: string;
  restartCondition: Condition;
  strategy: Strategy;
  updateAction: Action;
  updateOrder: Order;
  volumePolicy: VolumePolicy;
  anonymousVolumes: string;
}

export type TypeName = keyof Values;

/** The names of the types that a field holding `Value` can have. */
export type TypeFor<Value> = {
  [T in TypeName]: [Value, Values[T]] extends [Values[T], Value] ? T : never;
}[TypeName];

export interface ValueOptions {
  readonly type: TypeName;
  /**
   * The limits of an integer or a duration. The front ends and the managers all enforce them. See `rangeOf` for the
   * defaults.
   */
  readonly range?: readonly [min: number, max: number];
}

/** For a list, the functions handle one item. */
export interface ValueType<Item = unknown> {
  readonly isList?: true;
  /** The allowed values of an enumeration. */
  readonly words?: Readonly<Record<string, Item>>;
  /** `name` is the flag or key. Throws InvalidArgument. */
  parse(text: string, name: string, row: ValueOptions): Item;
  /** A check that the managers also run. Stack files run it early, while the line number is still known. */
  check?(value: Item, row: ValueOptions): void;
  print(value: Item): string;
}

const YEAR_MS = 365 * 86_400_000;

/** Without a range of its own, an integer is an unsigned 32-bit number and a duration is up to a year. */
export function rangeOf({ type, range }: ValueOptions): IntegerRange {
  const [min, max] = range ?? [0, type === "duration" ? YEAR_MS : UINT32_MAX];
  return { min, max };
}

function enumeration<Item>(words: Readonly<Record<string, Item>>): ValueType<Item> {
  return {
    words,
    parse: (text, name) => forms.parseWord(text, name, words),
    print: (value) => Object.keys(words).find((word) => words[word] === value) ?? "",
  };
}

function checkDuration(ms: number, row: ValueOptions): void {
  const { min, max } = rangeOf(row);
  if (ms < min || ms > max) throw invalid(`it must be from ${printDuration(min)} to ${printDuration(max)}`);
}

const TEXT: ValueType<string> = { parse: (text) => text, print: String };

const TYPES: {
  readonly [T in TypeName]: ValueType<
    T extends "map" ? readonly [string, string] : Values[T] extends readonly (infer Item)[] ? Item : Values[T]
  >;
} = {
  string: TEXT,
  boolean: { parse: (text, name) => forms.parseWord(text, name, { true: true, false: false }), print: String },
  integer: { parse: (text, name, row) => parseInteger(text, name, rangeOf(row)), print: String },
  ratio: { parse: forms.parseRatio, print: String },
  duration: { parse: (text) => parseDuration(text), check: checkDuration, print: printDuration },
  bytes: { parse: (text) => parseBytes(text), print: printBytes },
  cpus: { parse: (text) => parseCpus(text), print: printCpus },
  strings: { ...TEXT, isList: true },
  map: { isList: true, parse: forms.parsePair, print: (pair) => pair.join("=") },
  cron: {
    ...TEXT,
    check: (text) => {
      if (text !== "") parseCron(text);
    },
  },
  timeZone: { ...TEXT, check: (text) => void zoneOffset(text) },
  affinities: { isList: true, parse: (text) => parseAffinity(text).text, print: String },
  platforms: { isList: true, parse: forms.parsePlatform, print: forms.printPlatform },
  disconnectPolicy: {
    parse: forms.parseDisconnect,
    check: ({ replaceAfterMs }) => checkDuration(replaceAfterMs, { type: "duration" }),
    print: forms.printDisconnect,
  },
  rebalancePolicy: {
    parse: forms.parseRebalance,
    check: ({ movesPerMinute = 1 }) => void parseInteger(String(movesPerMinute), "MOVES", forms.MOVES_PER_MINUTE),
    print: forms.printRebalance,
  },
  autoscalePolicy: { parse: parseAutoscale, print: printAutoscale },
  concurrency: enumeration({ forbid: Concurrency.FORBID, replace: Concurrency.REPLACE, allow: Concurrency.ALLOW }),
  endpointMode: enumeration({ vip: EndpointMode.VIP, dnsrr: EndpointMode.DNSRR }),
  pidMode: enumeration<NamespaceMode>({ private: NamespaceMode.PRIVATE, host: NamespaceMode.HOST }),
  ipcMode: enumeration({ private: NamespaceMode.PRIVATE, host: NamespaceMode.HOST, none: NamespaceMode.NONE }),
  usernsMode: enumeration<string>({ default: "", private: USERNS_PRIVATE, host: USERNS_HOST }),
  restartCondition: enumeration({ any: Condition.ANY, "on-failure": Condition.ON_FAILURE, none: Condition.NONE }),
  strategy: enumeration({ spread: Strategy.SPREAD, binpack: Strategy.BINPACK }),
  updateAction: enumeration({ pause: Action.PAUSE, continue: Action.CONTINUE, rollback: Action.ROLLBACK }),
  updateOrder: enumeration({ "start-first": Order.START_FIRST, "stop-first": Order.STOP_FIRST }),
  volumePolicy: enumeration(VOLUME_POLICIES),
  anonymousVolumes: enumeration<string>({ default: "", keep: "keep", discard: "discard" }),
};

export function typeOf({ type }: ValueOptions): ValueType {
  return TYPES[type];
}

/** The items of a list or the entries of a map. */
export function itemsOf({ type }: ValueOptions, value: unknown): readonly unknown[] {
  return type === "map" ? Object.entries(value as object) : (value as readonly unknown[]);
}

/** The inverse of `itemsOf`. */
export function fromItems({ type }: ValueOptions, items: readonly unknown[]): unknown {
  return type === "map" ? Object.fromEntries(items as readonly (readonly [string, string])[]) : items;
}
