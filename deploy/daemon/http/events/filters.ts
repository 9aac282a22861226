// Event filters: Docker's, plus those for tsswarm's own events.

import { hostname } from "node:os";
import type { EngineEvent } from "../../../../agent/index.ts";
import { type FilterTable, type FilterTest, byLabels } from "../../../../proto/model/filters.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { isCallerNamed, userAuthor } from "../../../../proto/model/users/user.ts";

/** With a shorter minimum, names would be mistaken for ID prefixes. */
const ID_LENGTH_MIN = 6;

/** Matches an ID or name prefix, as Docker does. */
function byObject(kind: string): FilterTest<EngineEvent> {
  return (value) => (event) =>
    event.type === kind && [event.id, event.attributes["name"] ?? ""].some((text) => text.startsWith(value));
}

/** Also matches the object's tasks by their attributes and its containers by their labels. */
function byObjectOrChild(kind: string): FilterTest<EngineEvent> {
  const label = `com.docker.swarm.${kind}`;
  return (value) => {
    const isItself = byObject(kind)(value);
    return (event) => {
      const { attributes, scope } = event;
      const [name, id] = scope === "swarm" ? [kind, `${kind}.id`] : [`${label}.name`, `${label}.id`];
      return isItself(event) || attributes[name] === value || isIdPrefix(attributes[id], value);
    };
  };
}

function isIdPrefix(id: string | undefined, value: string): boolean {
  return value.length >= ID_LENGTH_MIN && id?.startsWith(value) === true;
}

/** The name of a user matches only that user. Any other value also matches the leading words of an author. */
export function byAuthor(isUser: (name: string) => boolean): FilterTest<EngineEvent> {
  return (value) => {
    const isNamed = isCallerNamed(value.endsWith(userAuthor("")) ? value : userAuthor(value));
    const isExact = isUser(value) || value.endsWith(userAuthor(""));
    return ({ attributes: { by = "" } }) => isNamed(by) || (!isExact && `${by} `.startsWith(`${value} `));
  };
}

export const EVENT_FILTERS: FilterTable<EngineEvent> = {
  by: byAuthor(() => false),
  config: byObjectOrChild("config"),
  container: byObject("container"),
  daemon: byObject("daemon"),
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
  label: byLabels(({ attributes }) => attributes),
  network: byObjectOrChild("network"),
  node: (value) => {
    const [isPart, here] = [byObjectOrChild("node")(value), hostname()];
    // Only container events from Redis have a node attribute.
    return (event) => isPart(event) || (event.type === "container" && (event.attributes["node"] ?? here) === value);
  },
  plugin: byObject("plugin"),
  scope: (value) => (event) => (event.scope ?? "local") === value,
  secret: byObjectOrChild("secret"),
  service: byObjectOrChild("service"),
  stack:
    (value) =>
    ({ type, attributes }) =>
      (attributes[STACK_LABEL] ?? attributes[type === "stack" ? "name" : "stack"]) === value,
  task:
    (value) =>
    ({ type, id, attributes }) => {
      const name = type === "task" ? `${attributes["name"] ?? ""}.${id}` : attributes["com.docker.swarm.task.name"];
      return name !== undefined && (`${name}.`.startsWith(`${value}.`) || isIdPrefix(name.split(".").at(-1), value));
    },
  type: (value) => (event) => event.type === value,
  volume: (value) => (event) =>
    byObject("volume")(value)(event) || (event.type === "volume_copy" && event.attributes["name"] === value),
};
