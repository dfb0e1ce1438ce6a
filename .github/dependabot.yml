# One pull request per ecosystem and month.
#
# These stay old on purpose: node/test/oldest, and bindings/java/pom.xml, whose versions are those that Debian packages.
# The locks in python/ must agree with each other, so `scripts/lock_python.sh --upgrade` updates them together.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
    groups:
      actions: { patterns: ["*"] }

  - package-ecosystem: cargo
    directory: /
    schedule: { interval: monthly }
    # The manifests have the minimum versions for users, and exact ones with their reasons.
    versioning-strategy: lockfile-only
    allow:
      - dependency-type: all
    groups:
      crates: { patterns: ["*"] }

  - package-ecosystem: pip
    directories: [/benches, /node/build, /site, /tests/peers/python]
    schedule: { interval: monthly }
    groups:
      python: { patterns: ["*"] }

  - package-ecosystem: npm
    directories:
      [/benches/javascript, /node/build, /node/test, /node/test/packaging, /node/test/runtimes, /site,
       /tests/databases, /tests/logins, /tests/peers/javascript]
    schedule: { interval: monthly }
    ignore:
      # Major versions are held for Node.js 20, Express 4 and TypeDoc. `make test-latest` covers newer frameworks.
      - { dependency-name: "*", update-types: ["version-update:semver-major"] }
    groups:
      javascript: { patterns: ["*"] }
