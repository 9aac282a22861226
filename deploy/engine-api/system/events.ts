// GET /events: what the machine remembers from `since` on, then what happens, up to `until`.

import type { EngineEvent } from "../../../agent/index.ts";
import { childOf } from "../../../proto/base/abort.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { type FilterTable, type FilterTest, compileFilters, hasLabel } from "../../../proto/model/filters.ts";
import { JSON_TYPE, stream } from "../http/answer.ts";
import type { Backend, Route } from "../route.ts";

/** What a timer can hold. */
const TIMER_MS_MAX = 2 ** 31 - 1;
const KINDS = ["config", "container", "daemon", "network", "node", "plugin", "secret", "service", "volume"];

/** By the beginning of its id or name. */
function byObject(kind: string): FilterTest<EngineEvent> {
  return (value) => (event) =>
    event.type === kind && [event.id, event.attributes["name"] ?? ""].some((text) => text.startsWith(value));
}

const FILTERS: FilterTable<EngineEvent> = {
  ...Object.fromEntries(KINDS.map((kind) => [kind, byObject(kind)])),
  event:
    (value) =>
    ({ action }) =>
      action === value || action.startsWith(`${value}:`),
  image:
    (value) =>
    ({ type, id, attributes }) =>
      (type === "image" ? [id, attributes["name"]] : [attributes["image"]]).some(
        (name = "") => name === value || name.startsWith(`${value}:`) || name.startsWith(`${value}@`),
      ),
  label: (value) => (event) => hasLabel(event.attributes, value),
  scope: (value) => (event) => (event.scope ?? "local") === value,
  type: (value) => (event) => event.type === value,
};

export const events: Route = ({ query, signal }, backend) => {
  const sinceMs = query.timeMs("since");
  const untilMs = query.string("until") === "" ? Infinity : query.timeMs("until");
  if (sinceMs > untilMs)
    throw new SwarmError(
      "InvalidArgument",
      `\`since\` time (${query.string("since")}) cannot be after \`until\` time (${query.string("until")})`,
    );
  // Docker passes over keys that it does not know here, and tools send such.
  const holds = compileFilters(
    query.filters().filter(({ key }) => Object.hasOwn(FILTERS, key)),
    FILTERS,
  );
  const withPast = query.string("since") + query.string("until") !== "";
  async function* lines(): AsyncGenerator<string> {
    for await (const event of happenings({ withPast, untilMs }, backend, signal)) {
      if (event.atUs > untilMs * 1_000) return;
      if (event.atUs >= sinceMs * 1_000 && holds(event)) yield eventLine(event);
    }
  }
  return stream(lines(), JSON_TYPE);
};

async function* happenings(
  { withPast, untilMs }: { readonly withPast: boolean; readonly untilMs: number },
  { clock, machine }: Backend,
  signal: AbortSignal,
): AsyncGenerator<EngineEvent> {
  const bus = machine.engine.events;
  const until = childOf(signal);
  const leftMs = untilMs - clock.now();
  const cancel = leftMs > TIMER_MS_MAX ? undefined : clock.after(leftMs, () => until.abort());
  try {
    const later = bus.follow(until.signal);
    if (withPast) yield* bus.past();
    yield* later;
  } catch (error) {
    if (error !== until.signal.reason) throw error;
  } finally {
    cancel?.();
    until.release();
  }
}

function eventLine({ type, action, id, attributes, scope = "local", atUs }: EngineEvent): string {
  const text = JSON.stringify({
    ...(type === "container" || type === "image" ? { status: action, id, from: attributes["image"] } : {}),
    Type: type,
    Action: action,
    Actor: { ID: id, Attributes: attributes },
    scope,
    time: Math.floor(atUs / 1_000_000),
  });
  // Nanoseconds have more digits than a number holds.
  return `${text.slice(0, -1)},"timeNano":${atUs}000}\n`;
}
