// The filters of `volume ls`.

import type { Filter } from "../../gen/control.ts";
import type { Volume } from "../../gen/local.ts";
import { byBoolean, byLabels, byPattern, compileFilters } from "../filters.ts";

/** Throws InvalidArgument for an unknown key or a bad value. */
export function selectVolumes<T extends Pick<Volume, "name" | "driver" | "labels" | "containers">>(
  volumes: readonly T[],
  filters: readonly Filter[],
): T[] {
  return volumes.filter(
    compileFilters<T>(filters, {
      dangling: byBoolean(({ containers }) => containers === 0),
      driver:
        (value) =>
        ({ driver }) =>
          value === driver,
      label: byLabels(({ labels }) => labels),
      name: byPattern(volumes, ({ name }) => [name]),
    }),
  );
}
