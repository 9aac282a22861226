// Admits the images of a deployer's specs before they reach the store. Each is pinned to a digest that the deployer is
// entitled to, so nodes run it like any other image and need to know nothing about users. A digest that the client
// sent is verified like a name.

import { cached } from "../../../../proto/base/cached.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import type { InventoryTag } from "../../../../proto/gen/blobs.ts";
import type { ResolveImageResponse } from "../../../../proto/gen/local.ts";
import { Mount_Type, type RegistryLogin } from "../../../../proto/gen/specs.ts";
import { normalizeArchitecture } from "../../../../proto/model/image/architecture.ts";
import { PREVIEW_NODE } from "../../../../proto/model/image/build-job.ts";
import {
  type ServiceImage,
  earlierImageMount,
  mountedImageOf,
  withMounts,
} from "../../../../proto/model/image/mounted-images.ts";
import { familiarReference, parseImageReference } from "../../../../proto/model/image/reference.ts";
import { imageDigestOf, withPinnedImage } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isGranted } from "../../../../proto/model/users/grants.ts";
import {
  type VerifyImage,
  imageDenied,
  imageGrant,
  isOwnTag,
  mayUseTag,
  latestFirst,
} from "../../../../proto/model/users/images.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { Store } from "../../../persistence/store/store.ts";
import { deployedDigest, isDeployed, isPromotable, nameOf } from "./deployed.ts";
import { claimTag, namingStack } from "./names.ts";
import { imageRightsOf } from "./rights.ts";
import { PLANNED_DIGEST } from "../../../../proto/model/image/project-files.ts";

export interface AdmissionDeps {
  readonly store: Store;
  readonly clock: Clock;
  /** The tags that the managers have reported. Workers are not trusted to say whose an image is. */
  readonly managerTags?: () => readonly { readonly hostname: string; readonly tag: InventoryTag }[];
  /** If absent, no registry is contacted and its images are denied. */
  readonly verifyImage?: VerifyImage | undefined;
}

type Pin = Pick<ResolveImageResponse, "digest" | "platforms" | "local">;

const IMAGES_MAX = 256;
const LOOKUPS_AT_ONCE = 8;
/** A manager reports a new tag shortly after the build that wrote it has ended. */
const REPORT_MS = 2_000;
const POLL_MS = 50;

/** Serves one request. */
export class Admission {
  readonly #deps: AdmissionDeps;
  readonly #user: NormalizedUser;
  readonly #logins: readonly RegistryLogin[];
  readonly #signal: AbortSignal;
  readonly #isDryRun: boolean;
  readonly #pins = new Map<string, Promise<Pin>>();
  readonly #lookups = new Semaphore(LOOKUPS_AT_ONCE);

  /** `logins` are the credentials that came with the request. */
  constructor(
    deps: AdmissionDeps,
    request: {
      readonly user: NormalizedUser;
      readonly logins: readonly RegistryLogin[];
      readonly signal: AbortSignal;
      readonly dryRun?: boolean;
    },
  ) {
    this.#deps = deps;
    this.#user = request.user;
    this.#logins = request.logins;
    this.#signal = request.signal;
    this.#isDryRun = request.dryRun === true;
  }

  /** Returns the spec with its images pinned. `before` is the service's current spec. Throws PermissionDenied. */
  async admit(spec: NormalizedServiceSpec, before: NormalizedServiceSpec | undefined): Promise<NormalizedServiceSpec> {
    const { container } = spec.task;
    // An unchanged name without a digest keeps the image that the service has, so there is nothing to verify.
    const isKept = container.imageDigest === undefined && container.image === before?.task.container.image;
    const pin = isKept ? undefined : await this.#pin(container);
    const mounts = [];
    for (const mount of container.mounts) {
      const { image, type } = mount;
      const earlier = earlierImageMount(mount, before)?.image;
      const isSame = earlier !== undefined && (image?.digest === "" || image?.digest === earlier.digest);
      // Project files name their stack, which the deployer's rules check and the nodes enforce.
      const found =
        type !== Mount_Type.IMAGE || isSame || image?.files !== undefined
          ? undefined
          : await this.#pin(mountedImageOf(mount));
      mounts.push(image && found ? { ...mount, image: { ...image, digest: found.digest, local: found.local } } : mount);
    }
    return withMounts(pin === undefined ? spec : withPinnedImage(spec, pin), mounts);
  }

  /** Finds a tag that the user may use on the managers. With `waits`, allows for a report that is still under way. */
  async onManagers(wanted: ServiceImage, { waits }: { readonly waits: boolean }): Promise<Pin | undefined> {
    const { clock, managerTags } = this.#deps;
    const digest = imageDigestOf(wanted);
    const name = nameOf(wanted.image);
    const isIt = (tag: InventoryTag): boolean =>
      tag.tag === name && (digest === undefined ? tag.isLocal : tag.digest === digest) && mayUseTag(this.#user, tag);
    const endMs = clock.monotonicMs() + (waits && managerTags !== undefined ? REPORT_MS : 0);
    for (;;) {
      const [found] = (managerTags?.() ?? []).filter(({ tag }) => isIt(tag)).sort(latestFirst);
      if (found !== undefined) {
        const { architecture, createdAtMs, os } = found.tag;
        const platforms = architecture === "" ? [] : [{ architecture, os }];
        return { digest: found.tag.digest, platforms, local: { node: found.hostname, createdAtMs } };
      }
      if (clock.monotonicMs() >= endMs) return undefined;
      await clock.sleep(POLL_MS, this.#signal);
    }
  }

  /** Returns undefined if the image is admitted as it is. */
  async #pin(wanted: ServiceImage): Promise<Pin | undefined> {
    const user = this.#user;
    const { image } = wanted;
    const digest = imageDigestOf(wanted);
    // The image has yet to be built or stored, so only its name can be checked.
    if (this.#isDryRun && (wanted.imageDigest === PLANNED_DIGEST || wanted.localImage?.node === PREVIEW_NODE)) {
      const tag = nameOf(image);
      const current = this.#deps.managerTags?.().find((each) => each.tag.tag === tag && isOwnTag(user, each.tag))?.tag;
      claimTag(this.#deps.store.view(), user, { tag, current });
      return undefined;
    }
    // Validation rejects a missing image.
    if (image === "" || isGranted(user, { kind: "image", value: "*" })) return undefined;
    const view = this.#deps.store.view();
    if (isDeployed(view, user, wanted) || isPromotable(view, user, wanted)) return undefined;
    if (image.startsWith("sha256:")) {
      if (digest === undefined && isGranted(user, imageGrant(image))) return undefined;
      throw imageDenied(user, image);
    }
    const name = familiarReference({ ...parseImageReference(image), digest });
    const pin = await cached(this.#pins, name, () => {
      if (this.#pins.size >= IMAGES_MAX)
        throw invalid(`a deployer's request may name at most ${IMAGES_MAX} new images`);
      return this.#lookups.run(() => this.#lookUp(wanted, name), this.#signal);
    });
    return digest === undefined ? pin : undefined;
  }

  async #lookUp(wanted: ServiceImage, image: string): Promise<Pin> {
    const { store, verifyImage } = this.#deps;
    const user = this.#user;
    const waits = wanted.localImage !== undefined || namingStack(store.view(), user, image) !== undefined;
    const local = await this.onManagers(wanted, { waits });
    if (local !== undefined) return local;
    if (verifyImage === undefined) throw imageDenied(user, image);
    const { domain: registry } = parseImageReference(image);
    const sent = this.#logins.find((login) => login.registry === registry.toLowerCase());
    const architectures = store
      .view()
      .nodes.all()
      .flatMap(({ description }) => description.platform?.architecture ?? [])
      .map(normalizeArchitecture);
    const targets = [...new Set(["amd64", "arm64", ...architectures])].map((architecture) => ({
      os: "linux",
      architecture,
      variant: "",
    }));
    const logins = sent === undefined ? [] : [{ ...sent, registry }];
    const query = { image, logins, targets, architectures, deployed: deployedDigest(store.view(), user, image) };
    return verifyImage(imageRightsOf(store, user), query, this.#signal);
  }
}
