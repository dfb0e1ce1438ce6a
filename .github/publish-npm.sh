#!/usr/bin/env bash
# Publishes the npm packages in FOLDER: first the addons, then the package that depends on them.
#
#     publish-npm.sh FOLDER [--dry-run]
set -euo pipefail
folder=$1 dry_run=${2:-}
# npm refuses a package whose repository is not the one that the workflow runs in.
repository=${GITHUB_SERVER_URL:-https://github.com}/${GITHUB_REPOSITORY:-example/ratelimit}

# Trusted publishing works for packages that exist. The first publication needs a token.
if [ -n "${NPM_TOKEN:-}" ]; then
  registry=$(npm config get registry)
  npm config set "${registry#*:}:_authToken" "$NPM_TOKEN"
fi

# An addon that failed to build is left out. The name of a package that does not exist could be taken by anyone.
node - "$folder"/package "$folder"/addon-* <<'END'
const { readFileSync, writeFileSync } = require("node:fs");
const files = process.argv.slice(2).map((directory) => `${directory}/package.json`);
const [main, ...addons] = files.map((file) => JSON.parse(readFileSync(file, "utf8")));
for (const name of Object.keys(main.optionalDependencies)) {
  if (addons.some((addon) => addon.name === name)) continue;
  console.log(`::warning::${name} was not built, so this release uses WebAssembly on that platform`);
  delete main.optionalDependencies[name];
}
writeFileSync(files[0], JSON.stringify(main, null, 2));
END

for package in "$folder"/addon-* "$folder"/package; do
  (
    cd "$package"
    npm pkg set repository.type=git "repository.url=git+$repository.git"
    npm pkg fix
    version=$(node --print 'const { name, version } = require("./package.json"); `${name}@${version}`')
    # A workflow that stopped half-way can run again.
    if [ -z "$dry_run" ] && [ -n "$(npm view "$version" version 2>/dev/null)" ]; then
      echo "$version is published already"
    else
      npm publish --access public $dry_run
    fi
  )
done
