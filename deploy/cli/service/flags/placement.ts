// The placement flags that need their own parsing or matching: constraints, preferences and generic resources.

import { invalid } from "../../../../proto/base/errors.ts";
import { PLACEMENT } from "../../../../proto/fields/placement.ts";
import { RESERVATIONS } from "../../../../proto/fields/resources.ts";
import type { GenericResource, PlacementPreference } from "../../../../proto/gen/specs.ts";
import { parseRequestedResource } from "../../../../proto/model/service/generic-resource.ts";
import type { ListFlag } from "./types.ts";

/** Parses "spread=node.labels.zone". */
function preferenceOf(text: string): PlacementPreference {
  const [, spread] = /^\s*spread\s*=\s*(.*?)\s*$/.exec(text) ?? [];
  if (spread === undefined)
    throw invalid(
      `invalid placement preference "${text}": it must have the form spread=KEY, for example spread=node.labels.zone`,
    );
  return { spread };
}

const withoutSpaces = (text: string): string => text.replace(/\s+/g, "");

export const CONSTRAINTS: ListFlag<string> = {
  name: "constraint",
  help: "Placement constraints",
  one: "a placement constraint",
  parse: (text) => [text],
  get: (spec) => spec.task.placement.constraints,
  set: (spec, constraints) => PLACEMENT.set(spec, { constraints }),
  key: withoutSpaces,
  matches: (item, text) => withoutSpaces(item) === withoutSpaces(text),
};

export const PREFERENCES: ListFlag<PlacementPreference> = {
  name: "placement-pref",
  type: "pref",
  help: "Add a placement preference (spread=node.labels.NAME)",
  one: "a placement preference",
  parse: (text) => [preferenceOf(text)],
  get: (spec) => spec.task.placement.preferences,
  set: (spec, preferences) => PLACEMENT.set(spec, { preferences }),
  key: ({ spread }) => spread,
  matches: ({ spread }, text) => preferenceOf(text).spread === spread,
  checkRemoval: (text) => void preferenceOf(text),
};

export const GENERIC_RESOURCES: ListFlag<GenericResource> = {
  name: "generic-resource",
  help: "User-defined resources to reserve (KIND=COUNT)",
  one: "a generic resource",
  parse: (text) => [parseRequestedResource(text)],
  get: (spec) => spec.task.reservations.generic,
  set: (spec, generic) => RESERVATIONS.set(spec, { generic }),
  key: ({ kind }) => kind,
  matches: ({ kind }, text) => text === kind || text.startsWith(`${kind}=`),
};
