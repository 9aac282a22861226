// Turns the result of the daily image check into alerts. A result applies only while the service pins the digest that
// was checked, so an update resolves the alert without another check.

import { ImageStatus_State } from "../../../proto/gen/alerts.ts";
import { imagesOf } from "../../../proto/model/image/mounted-images.ts";
import { imageDigestOf, shortImageName } from "../../../proto/model/image/service-image.ts";
import type { AlertCondition, Finding } from "../../../proto/model/monitoring/conditions.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function imageOutdated(view: ReadTx, serviceId: string): Finding {
  const found = imagesIn(view, serviceId, ImageStatus_State.OUTDATED);
  return found === undefined ? "well" : { objectName: found.name, reason: `there is a new image for ${found.tags}` };
}

export function imageUnchecked(view: ReadTx, serviceId: string): AlertCondition | undefined {
  const found = imagesIn(view, serviceId, ImageStatus_State.UNKNOWN);
  return (
    found && { objectName: found.name, reason: `could not check ${found.tags}; run "tsswarm service ls --outdated"` }
  );
}

function imagesIn(
  view: ReadTx,
  serviceId: string,
  state: ImageStatus_State,
): { readonly name: string; readonly tags: string } | undefined {
  const results = view.imageChecks
    .all()[0]
    ?.images.filter((each) => each.serviceId === serviceId && each.state === state);
  const spec = liveService(view, serviceId)?.spec;
  if (results === undefined || spec === undefined) return undefined;
  const images = imagesOf(spec.task.container).filter((used) =>
    results.some(({ image, pinnedDigest }) => image === shortImageName(used) && pinnedDigest === imageDigestOf(used)),
  );
  return images.length === 0 ? undefined : { name: spec.name, tags: images.map(shortImageName).join(", ") };
}
