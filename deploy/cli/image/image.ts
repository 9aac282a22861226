// `tsswarm image`: manages this node's images. Most subcommands are also top-level commands (short-forms.ts).

import type { Command } from "commander";
import { addBuild } from "../build/flags.ts";
import type { Context } from "../context.ts";
import { addHistory } from "./history.ts";
import { addImport, addLoad } from "./load.ts";
import { addLs } from "./ls.ts";
import { addInspect, addRm, addTag } from "./names.ts";
import { addPrune } from "./prune.ts";
import { addPull } from "./pull.ts";
import { addPush } from "./push.ts";
import { addSave } from "./save.ts";

export function addImage(command: Command, context: Context): void {
  addBuild(command.command("build"), context);
  addHistory(command.command("history"), context);
  addImport(command.command("import"), context);
  addInspect(command.command("inspect"), context);
  addLoad(command.command("load"), context);
  addLs(command.command("ls").alias("list"), context);
  addPrune(command.command("prune"), context);
  addPull(command.command("pull"), context);
  addPush(command.command("push"), context);
  addRm(command.command("rm").alias("remove"), context);
  addSave(command.command("save"), context);
  addTag(command.command("tag"), context);
}
