// GET /events: stored events from `since`, then live events until `until`. With `extended`, which Docker clients do not
// send, the stream also has warnings, a final error, and service actions that Docker lacks.

import type { EngineEvent } from "../../../../agent/index.ts";
import { invalid, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import { compileFilters } from "../../../../proto/model/filters.ts";
import { limitedUser } from "../../../../proto/model/users/permissions.ts";
import type { EventMessage, Responses } from "../../../docker/json/responses.ts";
import { callerScope } from "../../access/view/scope.ts";
import { stream } from "../server/response.ts";
import type { Route } from "../route.ts";
import { knowsApi52 } from "../server/versions.ts";
import { EVENT_FILTERS, byAuthor } from "./filters.ts";
import { streamEvents } from "./stream.ts";

const STREAM_TYPES = /(application\/(?:x-ndjson|json-seq))(?: ?; ?q=([\d.]+))?/g;

export const events: Route = (request, { clock, components, gate, manager }) => {
  const { query, signal } = request;
  const user = limitedUser(request);
  const scope = callerScope(request, { manager });
  const sinceMs = query.timeMs("since");
  const untilMs = query.string("until") === "" ? Infinity : query.timeMs("until");
  if (sinceMs > untilMs)
    throw invalid(
      `\`since\` time (${query.string("since")}) cannot be after \`until\` time (${query.string("until")})`,
    );
  const isExtended = query.boolean("extended");
  // Docker ignores unknown filter keys here, and some tools send them.
  const holds = compileFilters(
    query.filters().filter(({ key }) => isExtended || Object.hasOwn(EVENT_FILTERS, key)),
    { ...EVENT_FILTERS, by: byAuthor((name) => manager() !== undefined && gate.isUser(name)) },
  );
  const withHistory = query.string("since") + query.string("until") !== "";
  const isInPeriod = ({ atUs }: EngineEvent): boolean =>
    atUs >= Math.round(sinceMs * 1_000) && atUs <= Math.round(untilMs * 1_000);
  const hasOldFields = !knowsApi52(request);
  const type = streamType(request.version < 52 || isExtended ? "" : request.header("Accept"));
  const separator = type === "application/json-seq" ? "\u001E" : "";
  async function* lines(): AsyncGenerator<string> {
    const sources = {
      bus: components.engine.events,
      clock,
      manager: isExtended || !query.filters().some(isLocal) ? manager : () => undefined,
    };
    const all = streamEvents(sources, { sinceMs, untilMs, withHistory }, signal);
    for await (const item of user === undefined ? all : gate.events.visible({ user, scope }, all)) {
      if ("warning" in item) {
        if (isExtended) yield noticeLine({ Warning: item.warning, Reason: item.reason?.code ?? "" });
      } else if (isInPeriod(item) && holds(item) && (isExtended || !misleadsTools(item)))
        yield separator + eventLine(item, { hasOldFields });
    }
  }
  return stream(isExtended ? withError(lines()) : lines(), { "Content-Type": type });
};

/** The type with the highest weight in an Accept header. */
function streamType(accepted: string): string {
  const offers = Array.from(accepted.matchAll(STREAM_TYPES), ([, type, weight = 1]) => ({
    type,
    weight: Number(weight),
  }));
  return offers.filter(({ weight }) => weight > 0).sort((a, b) => b.weight - a.weight)[0]?.type ?? "application/json";
}

/** Most tools only want local events, and then put no load on the manager. */
function isLocal({ key, values }: Filter): boolean {
  if (key !== "type" && key !== "scope") return false;
  return values.length > 0 && values.every((value) => ["container", "image", "volume", "local"].includes(value));
}

async function* withError(lines: AsyncIterable<string>): AsyncGenerator<string> {
  try {
    yield* lines;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    yield noticeLine({ Error: error.message });
  }
}

/**
 * Docker tools assume that every container is local, even one from Redis, and that any event after "remove" means the
 * service is back.
 */
function misleadsTools(event: EngineEvent): boolean {
  const { type, action } = event;
  if (type === "container") return "index" in event;
  return type === "service" && (action === "removing" || action === "destroy");
}

function noticeLine(notice: Exclude<Responses["GET /events"], EventMessage>): string {
  return `${JSON.stringify(notice)}\n`;
}

function eventLine(
  { type, action, id, attributes, scope = "local", atUs }: EngineEvent,
  { hasOldFields }: { readonly hasOldFields: boolean },
): string {
  const text = JSON.stringify({
    ...(hasOldFields && (type === "container" || type === "image")
      ? { status: action, id, from: attributes["image"] }
      : {}),
    Type: type,
    Action: action,
    Actor: { ID: id, Attributes: attributes },
    scope,
    time: Math.floor(atUs / 1_000_000),
  } satisfies Omit<EventMessage, "timeNano"> & { readonly scope: string; readonly time: number });
  // Nanosecond timestamps exceed the precision of a number.
  return `${text.slice(0, -1)},"timeNano":${atUs}000}\n`;
}
