// Creates the image store, and what fills it from registries and other nodes.

import { join } from "node:path";
import type { RegistryLogin } from "../../proto/gen/specs.ts";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import type { ImageRights } from "../../proto/model/users/images.ts";
import { FILES_REPOSITORY } from "../../proto/model/image/project-files.ts";
import { ClusterCredentials } from "../cluster-credentials.ts";
import { clusterNeeds } from "../image/cleanup/cluster-needs.ts";
import { LayerProofs } from "../image/restricted/layer-proofs.ts";
import { ImageStore, type ImageStoreOptions } from "../image/store/image-store.ts";
import { ImageLookup, type ImageLookupOptions } from "../image/lookup/lookup.ts";
import { TagChecker } from "../image/lookup/tag-checker.ts";
import { ImagePeers } from "../image/peers/peers.ts";
import { ImageProvider } from "../image/provide.ts";
import { registryOrigin } from "../image/transfer/registry-access.ts";
import { RegistryClient } from "../image/registry/client.ts";
import { isNodeLocal } from "../image/registry/address-rule.ts";
import { RestrictedImages } from "../image/restricted/restricted-images.ts";
import { Transfers } from "../image/transfer/transfers.ts";
import type { SubsystemOptions } from "./options.ts";

export interface ImageComponents {
  readonly images: ImageStore;
  readonly lookup: ImageLookup;
  readonly tagChecker: TagChecker;
  /** The images and registries as a deployer may use them. */
  readonly restrictImages: (rights: ImageRights) => RestrictedImages;
  readonly transfers: Transfers;
  readonly registries: RegistryClient;
  /** Transfers images between nodes. */
  readonly peers: ImagePeers;
  /** Registry credentials received from the cluster's managers. */
  readonly logins: ClusterCredentials;
  readonly imageProvider: ImageProvider;
  /** The cluster's credentials for a registry, then this host's. */
  readonly loginsFor: (registry: string, signal: AbortSignal, serviceId?: string) => Promise<readonly RegistryLogin[]>;
}

type ImageUses = Pick<ImageStoreOptions, "inUse" | "named" | "namedByContainers" | "keptLayers" | "onBuildsRemoved">;

export function createImages(options: SubsystemOptions, uses: ImageUses): ImageComponents {
  const { clock, hostCredentials, isMember, logger, random, stateDir } = options;
  const images: ImageStore = new ImageStore({
    ...uses,
    dir: join(stateDir, "images"),
    storage: options.storage,
    clock,
    random,
    logger: logger.child("images"),
    onChange: () => peers.tracker.changed(),
    needed: clusterNeeds({
      isMember,
      querySoleManager: options.querySoleManager,
      queryLeader: (held, until) => peers.tracker.needed(held, until),
    }),
    queryBuilds: (held, until) => peers.tracker.builds(held, until),
    registryOf: (repository) => {
      if (repository === FILES_REPOSITORY) return undefined;
      const reference = parseImageReference(repository);
      const upkeep = async (registry: string, until: AbortSignal): Promise<readonly RegistryLogin[]> => [
        ...(await logins.loginsForUpkeep(reference, until)),
        ...(await hostCredentials(registry, until)),
      ];
      return registryOrigin({ registries, reference, loginsFor: upkeep });
    },
    cleaning: options.imageCleaning,
  });
  const peers: ImagePeers = new ImagePeers({
    held: images,
    images: () => images.digests(),
    inventory: () => images.inventory(),
    tags: () => images.inventoryTags(),
    clock,
    logger: logger.child("images"),
  });
  const { callLeader } = peers.tracker;
  const common = {
    ...options.registries,
    mirrorLogins: hostCredentials,
    clock,
    random,
    logger: logger.child("registries"),
  };
  const guarded = ({ ifUnused }: { readonly ifUnused: boolean }): RegistryClient =>
    new RegistryClient({
      ...common,
      trusts: async (registry, signal) =>
        !isMember() ||
        (await callLeader((leader, call) => leader.trustsRegistry({ registry, ifUnused }, call), signal)).trusted,
    });
  const registries: RegistryClient = guarded({ ifUnused: false });
  const untrusted = new RegistryClient({ ...common, forbids: isNodeLocal });
  const adminRegistries = new RegistryClient(common);
  const logins = new ClusterCredentials(clock);
  const loginsFor: ImageComponents["loginsFor"] = async (registry, until, serviceId) => {
    const shared = await logins.loginsFor(registry, until, serviceId);
    const own = await hostCredentials(registry, until);
    return [...shared, ...own];
  };
  const findTag: ImageLookupOptions["findTag"] = (...query) => peers.tracker.findTag(...query);
  // The image of a new service is looked up before any service names its registry.
  const lookups = { images, registries: guarded({ ifUnused: true }), clock, findTag, hostname: options.hostname };
  const lookup = new ImageLookup({
    ...lookups,
    pinnedAs: options.pinnedAs,
    loginsFor: async (registry, serviceId, until) => [
      ...options.managerCredentials(registry, serviceId),
      ...(await hostCredentials(registry, until)),
    ],
  });
  const restricted = { ...lookups, untrusted, hostCredentials, peers, callLeader, proofs: new LayerProofs(clock) };
  return {
    images,
    lookup,
    tagChecker: new TagChecker(common, hostCredentials),
    peers,
    logins,
    loginsFor,
    registries: adminRegistries,
    transfers: new Transfers({ images, registries: adminRegistries }),
    restrictImages: (rights) => new RestrictedImages(restricted, rights),
    imageProvider: new ImageProvider({ images, registries, peers, loginsFor, clock, logger: logger.child("images") }),
  };
}
