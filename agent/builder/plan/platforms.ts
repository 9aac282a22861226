// The platforms of a build: the requested targets, and the platform that the result is labeled with. Pure.

import { invalid } from "../../../proto/base/errors.ts";
import { type Platform, type TargetPlatform, parsePlatform, platformText, runsOn } from "../../image/platform.ts";
import type { BaseImage, PlannedStage } from "./types.ts";

const TARGETS_MAX = 16;
/** The variants that BuildKit omits from platform names. */
const IMPLIED_VARIANTS: readonly string[] = ["amd64/v1", "arm64/v8"];

/** Parses a comma-separated list. The default is the host's platform, which then accepts any base image. */
export function readTargets(text: string, host: Platform): readonly TargetPlatform[] {
  if (text === "") return [{ ...host, isExact: false }];
  const all = text.split(",").map((item) => readPlatform(item, host));
  const targets = [...new Map(all.map((platform) => [platformText(platform), platform])).values()];
  if (targets.length > TARGETS_MAX) throw invalid(`too many platforms: a build can have at most ${TARGETS_MAX}`);
  return targets;
}

export function readPlatform(text: string, host: Platform): TargetPlatform {
  if (["local", host.os].includes(text)) return { ...host, isExact: true };
  const platform = parsePlatform(text);
  const { architecture, os, variant } = platform;
  if (os !== host.os) throw invalid(`invalid platform "${text}": only ${host.os} images can be built`);
  if (IMPLIED_VARIANTS.includes(`${architecture}/${variant}`)) return { ...platform, variant: "" };
  return architecture === "arm" && variant === "" ? { ...platform, variant: "v7" } : platform;
}

/** The platform of a stage's programs: that of its base image, which may not be the requested one. */
export function stagePlatform({ image, requested }: Pick<PlannedStage, "image" | "requested">): Platform {
  return image === undefined || image.platform.architecture === "" ? requested : image.platform;
}

/** Throws InvalidArgument if the result would claim to be for a platform that its base image is not for. */
export function resultPlatform(last: PlannedStage, target: TargetPlatform): Platform {
  if (!target.isExact) return stagePlatform(last);
  const { image, requested } = last;
  if (image === undefined || runsOn(image.platform, requested)) return target;
  throw invalid(`${mismatch(image, requested)}: use a base image that is available for that platform`);
}

export function mismatch({ name, platform }: BaseImage, requested: Platform): string {
  return `image ${name} is for ${platformText(platform)}, not for ${platformText(requested)}`;
}
