// Finds the installed packages. Nitro 2 and 3 need different versions of h3, and npm may hoist either.
import { findPackageJSON } from "node:module";
import { dirname, join } from "node:path";

/** Returns the directory of the package that `importer`, a dependency of these tests, gets under this name. */
export const packageOf = (name, importer) =>
  dirname(findPackageJSON(name, join(import.meta.dirname, "node_modules", importer, "package.json")));
