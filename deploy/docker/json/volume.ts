// Volumes in the JSON shape of Docker's Engine API. Pure.

import type { Volume } from "../../../proto/gen/local.ts";
import { type Json, isoTime } from "./value.ts";

export function volumeJson({ createdAtMs, driver, labels, mountpoint, name, options, scope }: Volume): Json {
  return {
    CreatedAt: isoTime(createdAtMs),
    Driver: driver,
    Labels: orNull(labels),
    Mountpoint: mountpoint,
    Name: name,
    Options: orNull(options),
    Scope: scope || "local",
  };
}

function orNull(texts: Readonly<Record<string, string>>): Json {
  return Object.keys(texts).length === 0 ? null : texts;
}
