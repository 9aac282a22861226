// Runs every second build conformance case, except those that need a downloaded base image. test/build runs them all.

import { testCases } from "../build/support/cases.ts";
import { openBuildNode } from "../build/support/node.ts";

testCases(await openBuildNode("cases"), (dockerfile, index) => index % 2 === 0 && !dockerfile.includes("base/debian"));
