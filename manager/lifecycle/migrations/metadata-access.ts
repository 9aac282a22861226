// Lets the services of 0.4.0 keep reaching their cloud's metadata service, because they may use an instance role.

import { shortList } from "../../../proto/base/text.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { Migration } from "./migration.ts";

const NAMES_MAX = 10;

export const METADATA_ACCESS: Migration = {
  name: "access to metadata services",
  level: 5,
  when: "after the upgrade",
  changes: { service: (service) => (isUndecided(service) ? { ...service, inheritsMetadata: true } : service) },
  *oldBehavior(view) {
    const services = liveServices(view).filter((each) => each.inheritsMetadata === true && isUndecided(each));
    const names = services.map(({ spec }) => spec.name).sort();
    if (names.length > 0)
      yield {
        id: "metadata-not-blocked",
        detail: `services from Docker or from before 0.5.0 can still fetch their node's cloud credentials: ${shortList(names, NAMES_MAX)}`,
        remedy:
          'run "tsswarm service update --allow-metadata=false SERVICE", or --allow-metadata if it uses an instance role',
      };
  },
};

function isUndecided({ spec }: NormalizedService): boolean {
  return spec.task.container.allowMetadata === undefined && spec.task.oneOff === undefined;
}
