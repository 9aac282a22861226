// Lists the writable files that `up` of 0.4.0 copied for each task, where a node of 0.4.0 would delete them. Other nodes
// move a changed copy to a volume (proto/model/volume/kept-copies.ts).

import { privateCopiesOf } from "../../mechanisms/volumes/private-copies.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { Migration } from "./migration.ts";

export const BOUND_FILES: Migration = {
  name: "writable bound files",
  level: 5,
  when: "at once",
  // The mount already records the old behavior.
  changes: {},
  *oldBehavior(view) {
    for (const { id, spec } of liveServices(view)) {
      const targets = [...new Set(privateCopiesOf(view, view.tasks.byService(id)).map(({ target }) => target))];
      if (targets.length > 0)
        yield {
          id: `file-not-kept/${spec.name}`,
          detail: `what service ${spec.name} writes to ${targets.join(", ")} is lost when its task is replaced`,
          remedy: "upgrade the nodes that run its tasks",
        };
    }
  },
};
