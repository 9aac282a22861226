// `up` of 0.4.0 gave each task its own copy of a writable bound file, and a node of 0.4.0 deletes that copy with the
// task. This lists the services with such tasks. Newer nodes move a changed copy to a volume
// (proto/model/volume/kept-copies.ts).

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
