// Checks the settings of a service that Docker's API shows but cannot set. Pure.

import { equalValues } from "../../../../proto/base/equal.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isEmpty } from "../container/verbatim.ts";
import { Fields } from "../fields.ts";
import { apiSpecJson } from "./api-spec.ts";

/** Each key with the value, besides an empty one, that selects the default. */
const OUTPUT_ONLY = Object.entries({
  Privileged: false,
  Devices: [],
  PidMode: "private",
  IpcMode: "private",
  ShmSize: 64 * 2 ** 20,
  UsernsMode: "default",
  AppArmorProfile: "",
  AllowMetadata: false,
});

/** Throws InvalidArgument if the request would change one. Clients may omit them, or send back what they were shown. */
export function checkOutputOnly(service: Fields, stored?: NormalizedServiceSpec): void {
  const requested = containerOf(service);
  const sent = OUTPUT_ONLY.filter(([key]) => requested.has(key));
  if (sent.length === 0) return;
  const shown = containerOf(Fields.of(stored === undefined ? {} : apiSpecJson(stored)));
  const changed = sent.filter(([key, usual]) => {
    const valueIn = (container: Fields): unknown => (isEmpty(container.value(key)) ? usual : container.value(key));
    return !equalValues(valueIn(requested), valueIn(shown));
  });
  if (changed.length > 0)
    throw invalid(
      `Docker's API cannot set ${changed.map(([key]) => key).join(", ")} for a service: leave it out, and use "tsswarm service update"`,
    );
}

function containerOf(service: Fields): Fields {
  return service.object("TaskTemplate").object("ContainerSpec");
}
