// Tiny image archives in `docker save` format.

import { createHash } from "node:crypto";
import { writeTar, type TarMember } from "../../../deploy/packaging/demo-image/tar-writer.ts";

export function hex(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

export interface Recipe {
  readonly layers: readonly Buffer[];
  readonly tags: readonly string[] | null;
  readonly config?: object;
}

export function configOf(recipe: Recipe): Buffer {
  const rootfs = { type: "layers", diff_ids: recipe.layers.map((layer) => `sha256:${hex(layer)}`) };
  return Buffer.from(
    JSON.stringify({
      architecture: "amd64",
      os: "linux",
      created: "2026-01-02T03:04:05Z",
      config: recipe.config ?? {},
      rootfs,
    }),
  );
}

/** Builds an archive with the manifest first or last. */
export function dockerArchive(
  recipes: readonly Recipe[],
  order: "manifest first" | "manifest last" = "manifest last",
): Buffer {
  const manifest = recipes.map((recipe) => ({
    Config: `${hex(configOf(recipe))}.json`,
    RepoTags: recipe.tags,
    Layers: recipe.layers.map((layer) => `${hex(layer)}/layer.tar`),
  }));
  const parts: TarMember[] = recipes.flatMap((recipe) => [
    { path: `${hex(configOf(recipe))}.json`, data: configOf(recipe) },
    ...recipe.layers.map((layer) => ({ path: `${hex(layer)}/layer.tar`, data: layer })),
  ]);
  const last = { path: "manifest.json", data: Buffer.from(JSON.stringify(manifest)) };
  return writeTar(order === "manifest first" ? [last, ...parts] : [...parts, last]);
}

export function layerOf(name: string, content: string | Buffer = name): Buffer {
  return writeTar([
    { path: "etc", type: "5" },
    { path: `etc/${name}`, data: Buffer.from(content as string) },
  ]);
}

export const base: Buffer = layerOf("base");
export const upper: Buffer = writeTar([{ path: "etc/upper", data: Buffer.from("upper") }, { path: "etc/.wh.base" }]);
export const webOne: Recipe = { layers: [base, upper], tags: ["web:1"], config: { Cmd: ["/a"], Labels: { l: "1" } } };
export const webTwo: Recipe = { layers: [base, layerOf("two")], tags: ["web:2"] };
