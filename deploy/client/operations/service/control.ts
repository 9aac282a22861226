// The operations that leave a service's spec as it is: controlling its update, rebalancing and removal.

import {
  type RebalanceResponse,
  RebalanceRequest,
  SteerUpdateRequest_Action as Action,
} from "../../../../proto/gen/control.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type Confirmable, confirmingLosses } from "../confirm-losses.ts";
import type { ChangeRequest, ServiceProgress } from "./change.ts";
import { convergeService } from "./converge.ts";

const ACTIONS = { pause: Action.PAUSE, resume: Action.RESUME, promote: Action.PROMOTE };

export interface SteerRequest extends ChangeRequest {
  readonly action: "pause" | "resume" | "promote";
}

export async function steerUpdate(
  client: OperationClient,
  { action, detach, ref }: SteerRequest,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  const { signal } = client;
  const control = await client.control();
  const service = normalizeService(await control.steerUpdate({ ref, action: ACTIONS[action] }, { signal }));
  onProgress({ kind: "accepted", service });
  if (action !== "pause" && detach !== true) await convergeService(client, { serviceId: service.id }, onProgress);
  return service;
}

/** No refs mean all services. The tasks move in the background. */
export async function rebalanceServices(
  client: OperationClient,
  request: Partial<RebalanceRequest>,
  onProgress: OnProgress,
): Promise<RebalanceResponse["moves"]> {
  const control = await client.control();
  const { moves, warnings } = await control.rebalance(RebalanceRequest.create(request), { signal: client.signal });
  reportWarnings(onProgress, warnings);
  return moves;
}

/** The tasks stop in the background. */
export async function removeService(
  client: OperationClient,
  { confirm, ref }: Confirmable & Pick<ChangeRequest, "ref">,
  onProgress: OnProgress,
): Promise<void> {
  const control = await client.control();
  const { warning } = await confirmingLosses({ confirm }, (confirmedLosses) =>
    control.removeService({ ref, confirmedLosses }, { signal: client.signal }),
  );
  if (warning !== undefined) onProgress({ kind: "warning", message: warning });
}
