// Bundles the dashboard's page for browsers. File names contain a hash, so browsers can cache them for good.

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { build } from "esbuild";

const WEB = join(import.meta.dirname, "../dashboard/web");

/** The page's directory, next to the bundle that serves it. */
export const DASHBOARD_DIR = "dashboard";

/** Replaces the directory `out`. Returns the paths of all inputs. Source maps are never served. */
export async function bundleDashboard(
  out: string,
  { hasSourceMaps = false }: { readonly hasSourceMaps?: boolean } = {},
): Promise<readonly string[]> {
  rmSync(out, { recursive: true, force: true });
  const { metafile } = await build({
    absWorkingDir: WEB,
    entryPoints: ["main.tsx", "icon.svg"],
    outdir: out,
    entryNames: "[name]-[hash]",
    loader: { ".svg": "copy" },
    bundle: true,
    splitting: true,
    format: "esm",
    target: "es2023",
    minify: true,
    sourcemap: hasSourceMaps && "external",
    sourcesContent: false,
    legalComments: "none",
    metafile: true,
    logLevel: "warning",
  });
  const outputs = Object.keys(metafile.outputs).map((path) => basename(path));
  const page = readFileSync(join(WEB, "index.html"), "utf8").replace(
    /(?<="\/assets\/)(\w+)(\.\w+)/g,
    (plain, name: string, extension: string) =>
      outputs.find((each) => each.startsWith(`${name}-`) && each.endsWith(extension)) ?? plain,
  );
  writeFileSync(join(out, "index.html"), page);
  return Object.keys(metafile.inputs).map((path) => join(WEB, path));
}
