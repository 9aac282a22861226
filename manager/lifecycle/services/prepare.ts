// The steps that create, update, their plans and stack deploy share: they validate and complete a requested spec, check
// it against the cluster, and find its warnings.

import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { CreateServiceRequest } from "../../../proto/gen/control.ts";
import type { ImageVolumes } from "../../../proto/gen/specs.ts";
import { isIngressPort } from "../../../proto/model/network/port.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { peakReplicas } from "../../../proto/model/service/autoscale.ts";
import { withKeptSettings } from "../../../proto/model/service/kept-settings.ts";
import { dockerPathWarnings } from "../../../proto/model/volume/docker-paths.ts";
import { checkNoNewBypass } from "../../mechanisms/routing/protection/bypasses.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { homeWarnings } from "../../mechanisms/volumes/warnings.ts";
import { checkedBackups } from "./backup-schedules.ts";
import { routeWarnings } from "../routes/sources.ts";
import { fieldError, checkText } from "../../mechanisms/validation/fields.ts";
import { checkHostSysctls } from "../../mechanisms/validation/host-sysctls.ts";
import { checkInertSettings } from "../../mechanisms/validation/inert-settings.ts";
import { validateServiceSpec } from "../../mechanisms/validation/service.ts";
import { checkFailover } from "../../mechanisms/validation/failover.ts";
import { checkVolumeOptions } from "./volume-options.ts";
import { checkVolumeSizes } from "./volume-sizes.ts";
import { checkNoWriterAdded } from "./added-writers.ts";
import { allowListWarnings } from "./allow-warnings.ts";
import { autoscaleWarnings } from "./autoscale.ts";
import { firewallWarnings, withKeptOpenPorts } from "./firewall.ts";
import { withEffectiveDigest } from "./image.ts";
import { logWarnings } from "./log-warnings.ts";
import { withEarlierImages, withEarlierSeeds, withEffectiveMounts } from "./mounts.ts";
import { checkConflicts, networkWarnings } from "./networks.ts";
import { noEffectWarnings } from "./no-effect.ts";
import { checkImageVolumes, storageWarnings } from "./storage-warnings.ts";
import { checkSidecars } from "./sidecars.ts";
import { checkNotSplit } from "./split-data.ts";
import { checkNoCopyDropped } from "./dropped-copies.ts";
import { withKeptVolumesOf, withoutKeptVolumes } from "../../../proto/model/volume/anonymous.ts";
import { anonymousVolumeWarnings, checkAnonymousVolumes } from "./anonymous-volumes.ts";

type SpecRequest = Pick<CreateServiceRequest, "spec" | "imageVolumes">;

interface PrepareOptions {
  readonly before?: NormalizedServiceSpec | undefined;
  /** False if the client may have sent the stored digest back with another image name. */
  readonly isResolved?: boolean;
  /** The spec is a stored one, so a setting that it lacks is removed instead of kept. */
  readonly isStored?: boolean;
}

/** Keeps the settings that the client left out. References stay names. Throws InvalidArgument for an invalid spec. */
export function preparedSpec(
  view: ReadTx,
  request: SpecRequest,
  { before, isResolved = true, isStored = false }: PrepareOptions,
): NormalizedServiceSpec {
  if (request.spec === undefined) throw fieldError("spec", "a service needs a spec");
  if (before?.task.oneOff !== undefined)
    throw fieldError("spec", `${before.name} is a one-off command, which can be removed but not changed`);
  const kept = withEarlierImages(
    withKeptSettings(
      withRenewalOf(withoutKeptVolumes(normalizeServiceSpec(request.spec)), before),
      isStored ? undefined : before,
    ),
    before,
  );
  // An invalid policy must not pass for the empty one, which removes autoscaling.
  validateServiceSpec({ ...kept, autoscale: request.spec.autoscale });
  checkImageVolumes(request.imageVolumes);
  const spec = checkedBackups(view, withEffectiveMounts(withEarlierSeeds(view, kept, before), before), before);
  return withEffectiveDigest(withKeptVolumesOf(withKeptOpenPorts(spec, before), before), { before, isResolved });
}

/** Most clients leave the renewal out, and losing it would bring back the data from before it. */
function withRenewalOf(spec: NormalizedServiceSpec, before: NormalizedServiceSpec | undefined): NormalizedServiceSpec {
  const { volumeRenewal = before?.task.volumeRenewal } = spec.task;
  checkText({ path: "task.volume_renewal", value: volumeRenewal ?? "" }, 64);
  return spec.task.volumeRenewal === volumeRenewal ? spec : { ...spec, task: { ...spec.task, volumeRenewal } };
}

/** Throws if the spec, whose references are resolved, conflicts with other services, the hosts or its volumes. */
export function checkAgainstCluster(
  view: ReadTx,
  { id, spec }: Pick<NormalizedService, "id" | "spec">,
  before?: NormalizedService,
): void {
  checkInertSettings(view, spec, before?.spec);
  checkConflicts(view, id, spec);
  checkNoNewBypass(spec, before?.spec);
  checkAnonymousVolumes(view, spec, before);
  checkSidecars(view, spec, before?.spec);
  checkHostSysctls(view, spec, before?.spec);
  checkVolumeSizes(view, spec, before);
  checkVolumeOptions(view, spec, before);
  checkFailover(view, spec, before);
  checkNotSplit(view, { before, spec });
  if (before === undefined) return;
  checkNoCopyDropped(view, before, spec);
  checkNoWriterAdded(view, before, spec);
}

/** Returns warnings about settings that are valid but may be unexpected. */
export function warningsOf(view: ReadTx, spec: NormalizedServiceSpec, imageVolumes?: ImageVolumes): WarningText[] {
  return [
    ...noEffectWarnings(view, spec),
    ...hostPortWarnings(spec),
    ...firewallWarnings(view, spec),
    ...autoscaleWarnings(spec),
    ...networkWarnings(view, spec),
    ...routeWarnings(view, spec),
    ...allowListWarnings(view, spec),
    ...logWarnings(view, spec),
    ...storageWarnings(withoutKeptVolumes(spec)),
    ...anonymousVolumeWarnings(spec, imageVolumes),
    ...homeWarnings(view, spec),
    ...dockerPathWarnings(spec.task.container),
  ];
}

function hostPortWarnings(spec: NormalizedServiceSpec): WarningText[] {
  const fixed = spec.endpoint.ports.filter((port) => port.publishedPort !== 0 && !isIngressPort(port));
  const replicas = peakReplicas(spec) ?? 0;
  if (fixed.length === 0 || replicas < 2) return [];
  const ports = shortList(
    fixed.map((port) => String(port.publishedPort)),
    10,
  );
  return [
    asWarning(
      "host-port-limit",
      `published port ${ports} in mode host: a node runs at most one of the ${replicas} replicas`,
    ),
  ];
}
