// Finds the volumes that a file for `docker stack deploy` declares as external, and rejects those that no node has.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { missingVolumes } from "../../../../proto/rpc/missing-volumes.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import { readMount } from "../../../docker/json/mount.ts";
import type { Backend } from "../route.ts";
import type { ApiRequest } from "../server/request.ts";

/** `body` is the spec of a service that is created, or that replaces `before`. Throws FailedPrecondition. */
export async function checkExternalVolumes(
  body: Fields,
  {
    backend: { control },
    before,
    request,
  }: { readonly request: ApiRequest; readonly backend: Backend; readonly before?: NormalizedService },
): Promise<void> {
  const container = body.object("TaskTemplate").object("ContainerSpec");
  // `service create --label` may put a service in a stack, but only a deploy also labels its container.
  const stack = container.stringMap("Labels")[STACK_LABEL];
  const had = before?.spec.task.container.mounts.map(({ source }) => source) ?? [];
  const external = container
    .objects("Mounts")
    .filter(hasBareOptions)
    .map(readMount)
    .filter(({ source, type }) => type === Mount_Type.VOLUME && source !== "" && !had.includes(source))
    .map(({ source }) => ({ name: source }));
  if (stack === undefined || external.length === 0) return;
  const filters = [{ key: "label", values: [`${STACK_LABEL}=${stack}`] }];
  const { services } = await collectPages(control.listServices({ filters }, request));
  const deployed = services.flatMap(({ service }) => (service === undefined ? [] : normalizeService(service)));
  const [missing] = await missingVolumes((query) => control.listClusterVolumes(query, request), external, deployed);
  if (missing !== undefined) throw preconditionError(missing.message);
}

/** A stack's own volume has its label, and `--mount-add` sends options only if it has any, before CLI 29 with a driver. */
function hasBareOptions(mount: Fields): boolean {
  const options = mount.object("VolumeOptions");
  return mount.has("VolumeOptions") && !options.has("Labels") && !options.has("DriverConfig");
}
