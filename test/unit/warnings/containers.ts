// The warnings about images, builds and standalone containers.

import type { WarningTable } from "./table.ts";

export const CONTAINERS: WarningTable = {
  harmless: {
    "image-source": "It says which of several images of one name is used, and all tasks get that digest.",
    "build-cache": "A build without its cache is slower and has the same result.",
    "dockerfile-syntax": "What the standard syntax cannot parse fails the build.",
    "build-proxy-ignored": "A build that needs the proxy fails.",
    "build-limits-ignored": "The limits do not change the image.",
    "default-paths-kept": "More paths are protected than requested, and a program that needs one of them fails.",
  },
  limit: {
    "image-lookup-failed": "The registry is unreachable, and the user's digest or ID identifies the image without it.",
    "image-not-found":
      "No node has the image and no registry provides it, so no task starts until one does, and later tasks get the digest that it pulls.",
    "image-not-updated": "The registry is unreachable, so the service keeps its image and the command exits with 1.",
    "credentials-unavailable":
      "The credential helper failed, and a registry that needs credentials rejects the request.",
    "build-base-fallback": "The registry is unreachable, so a build without `--pull` uses the local copy of its base.",
    "build-not-shareable": "The node lacks the packed layers, and a task elsewhere fails to fetch the image.",
    "no-memory-limits": "The kernel has no memory controller.",
  },
  requested: {
    "other-platform": "The user named an image that exists only for another platform.",
    "container-ports-discarded": "The user chose a network mode in which the container has no ports of its own.",
  },
  leak: {},
};
