// `tsswarm volume convert`.

import type { Command } from "commander";
import { convertVolume, planConversion } from "../../client/operations/volume/convert.ts";
import { type Context, inform, print } from "../context.ts";
import { showProgress } from "../service/progress.ts";

export function addConvertCommand(command: Command, context: Context): void {
  command
    .command("convert")
    .description("Give a plain volume a size, so that it keeps snapshots. Its service restarts")
    .argument("<volume>")
    .option("--size <bytes>", "The most that it can hold (default 10G, or twice its data; less on a small disk)")
    .action(async (volume: string, { size }: { readonly size?: string }) => {
      const conversion = await planConversion(context, { volume, size });
      inform(context, `Converting volume ${volume} to size ${conversion.size}.`);
      await showProgress(context, { ref: conversion.service }, async (onProgress) => {
        await convertVolume(context, conversion, onProgress);
        print(context, `Volume ${volume} now has size ${conversion.size}, and keeps snapshots.`);
      });
    });
}
