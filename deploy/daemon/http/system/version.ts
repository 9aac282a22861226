// GET /version.

import { VERSION } from "../../../version.ts";
import { json } from "../server/response.ts";
import { API_VERSIONS } from "../server/versions.ts";
import type { Route } from "../route.ts";

/** Tools reject engines with a low version, so this starts with the first Docker version that had this API version. */
export const ENGINE_VERSION: string = `29.0.0+tsswarm.${VERSION}`;

export const version: Route = async (request, { local }) => {
  const { gitCommit, kernelVersion, nodeVersion, platform } = await local.version({}, request);
  const details = {
    ApiVersion: API_VERSIONS.newest,
    MinAPIVersion: API_VERSIONS.oldest,
    GitCommit: gitCommit,
    GoVersion: "",
    Os: "linux",
    Arch: platform?.architecture,
    KernelVersion: kernelVersion,
    BuildTime: "",
  };
  return json({
    Platform: { Name: "tsswarm" },
    Components: [
      { Name: "Engine", Version: ENGINE_VERSION, Details: { ...details, Experimental: "false" } },
      { Name: "tsswarm", Version: VERSION, Details: { GitCommit: gitCommit, NodeVersion: nodeVersion } },
    ],
    Version: ENGINE_VERSION,
    ...details,
  });
};
