// Creates a service, or plans that.

import type { CreateServiceRequest } from "../../../../proto/gen/control.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { ServiceSpec } from "../../../../proto/gen/specs.ts";
import { withPinnedImage } from "../../../../proto/model/image/service-image.ts";
import { type NormalizedService, normalizeService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { checkRoom } from "../../../../proto/model/service/surplus.ts";
import type { ValueOptions } from "../../../../proto/model/service/hidden-values.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { type ChangeRequest, type ServiceProgress, followChange } from "./change.ts";
import { type ImageKept, UNPINNED, specCall } from "./images.ts";
import { type TaskPlan, planService } from "./plan.ts";
import { type ImageOptions, prepareSpecs } from "./prepare.ts";
import { nodesToCount } from "./room.ts";

type DeepPartial<T> = T extends readonly (infer Item)[]
  ? readonly DeepPartial<Item>[]
  : { readonly [Key in keyof T]?: DeepPartial<T[Key]> };

export interface CreateRequest extends ImageOptions, Pick<ChangeRequest, "detach"> {
  /** Only `name` and `task.container.image` are required. The default mode is one replica. */
  readonly spec: DeepPartial<ServiceSpec>;
}

export async function createService(
  client: OperationClient,
  request: CreateRequest,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  const prepared = await prepare(client, request, onProgress);
  const { detach } = request;
  const spec = normalizeServiceSpec(prepared.spec);
  if (detach !== true) checkRoom(await nodesToCount(client, spec), { spec });
  const { service, warnings } = await (await client.control()).createService(prepared, specCall(client));
  const created = normalizeService(service ?? Service.create());
  return followChange(client, { before: undefined, service: created, warnings, detach }, onProgress);
}

export async function planCreateService(
  client: OperationClient,
  request: CreateRequest & ValueOptions,
  onProgress: OnProgress<ImageKept>,
): Promise<TaskPlan> {
  const { imageVolumes, spec } = await prepare(client, { ...request, withRegistryAuth: false }, onProgress);
  return planService(client, { id: "", spec, imageVolumes }, request);
}

async function prepare(
  client: OperationClient,
  request: CreateRequest,
  onProgress: OnProgress<ImageKept>,
): Promise<CreateServiceRequest> {
  const spec = withPinnedImage(ServiceSpec.create(request.spec as ServiceSpec), UNPINNED);
  const { logins, services } = await prepareSpecs(client, { ...request, services: [{ spec }] }, onProgress);
  return { spec, ...services[0], logins };
}
