// Keeps the volumes plain whose size 0.4.0 ignored, because converting one stops its tasks.

import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import { liveServiceNamed, liveServices } from "../../persistence/store/lookups.ts";
import { isPlain } from "../../mechanisms/volumes/conversion/jobs.ts";
import { convertibleUsesOf } from "../../mechanisms/volumes/conversion/requests.ts";
import { type Migration, everyServiceSpec } from "./migration.ts";

export const PLAIN_VOLUMES: Migration = {
  name: "plain volumes with a size",
  level: 5,
  when: "after the upgrade",
  changes: everyServiceSpec((spec, view) => {
    const service = liveServiceNamed(view, spec.name);
    const plain = service === undefined ? [] : convertibleUsesOf(view, { ...service, spec }).map(({ mount }) => mount);
    if (plain.length === 0) return spec;
    const { mounts } = spec.task.container;
    return withMounts(
      spec,
      mounts.map((mount) => (plain.includes(mount) ? { ...mount, volumeStaysPlain: true } : mount)),
    );
  }),
  *oldBehavior(view) {
    for (const { copy, mount, service } of liveServices(view).flatMap((each) => convertibleUsesOf(view, each)))
      if (mount.volumeStaysPlain === true && isPlain(copy))
        yield {
          id: "volume-not-converted",
          detail: `service ${service.spec.name} requests a size, but volume ${copy.name} on ${copy.hostname} is still a plain directory`,
          remedy: `deploy its stack again, or repeat the mount with "tsswarm service update --mount-add", which stops the task briefly`,
        };
  },
};
