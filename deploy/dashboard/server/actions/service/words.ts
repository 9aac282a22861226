// The subcommand and flags for a change of a service.

import { never } from "../../../../../proto/base/assert.ts";
import type { Change } from "./resolve.ts";
import { routeFlags } from "./route.ts";

export function serviceWords(change: Change): readonly string[] {
  switch (change.kind) {
    case "scale":
      return [
        "update",
        ...(change.endsAutoscaling === true ? ["--autoscale=none"] : []),
        `--replicas=${change.replicas}`,
      ];
    case "autoscale":
      return ["update", `--autoscale=${change.policy}`];
    case "route":
      return ["update", ...routeFlags(change)];
    case "image":
      return ["update", `--image=${change.image}`, ...(change.canary === "" ? [] : [`--canary=${change.canary}`])];
    case "env":
      return [
        "update",
        ...change.set.map(([name]) => `--env-add=${name}`),
        ...change.remove.map((name) => `--env-rm=${name}`),
      ];
    case "limits":
      return ["update", ...Object.entries(change.limits).map(([name, value]) => `--${name}=${value || "0"}`)];
    case "restart":
    case "run":
      return ["update", "--force"];
    case "rollback":
      return ["rollback", ...(change.revision === 0 ? [] : [`--to=${change.revision}`])];
    case "promote":
    case "pause":
    case "resume":
      return [change.kind];
    default:
      return never(change);
  }
}
