// Lists the writable files that `up` of 0.4.0 copied for each task. Moving one to a volume replaces the task and drops
// what it wrote, so only the next `up` does that, after asking.

import { isPrivateCopy } from "../../proto/model/image/project-files.ts";
import { liveServices } from "../store/lookups.ts";
import type { Migration } from "./migration.ts";

export const BOUND_FILES: Migration = {
  name: "writable bound files",
  level: 5,
  when: "at once",
  // The mount already records the old behavior.
  changes: {},
  *oldBehavior(view) {
    for (const { spec } of liveServices(view)) {
      const targets = spec.task.container.mounts.filter(isPrivateCopy).map(({ target }) => target);
      if (targets.length > 0)
        yield {
          id: `file-not-kept/${spec.name}`,
          detail: `what service ${spec.name} writes to ${targets.join(", ")} is lost when its task is replaced`,
          remedy: 'copy what it has written to the project with "tsswarm cp", then run "tsswarm up"',
        };
    }
  },
};
