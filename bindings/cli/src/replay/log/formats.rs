//! The known log formats. Detection, `--format`, `--help` and the documentation use this table.

use std::fmt;

/// A log format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Format {
    Common,
    Combined,
    JsonLines,
    W3c,
    AwsAlb,
    AwsElb,
    AwsS3,
    Haproxy,
    Envoy,
    Istio,
    Gin,
    Squid,
    Uwsgi,
    Granian,
    Csv,
    /// The template of `--format`.
    Custom,
}

/// What is known about a format.
#[derive(Debug)]
pub(crate) struct Known {
    pub(crate) format: Format,
    /// The names that `--format` accepts. The first is the usual one.
    pub(crate) names: &'static [&'static str],
    /// The name in the report.
    pub(crate) title: &'static str,
    /// The servers and services that write it.
    pub(crate) writers: &'static str,
    /// The template of its lines, for formats that are read by one.
    pub(super) template: Option<&'static str>,
}

/// All formats that have a name.
pub(crate) const KNOWN: [Known; 15] = [
    Known {
        format: Format::Combined,
        names: &["combined", "vhost_combined"],
        title: "combined log",
        writers: "Apache, nginx, Traefik and many others",
        template: None,
    },
    Known {
        format: Format::Common,
        names: &["common"],
        title: "common log",
        writers: "the same, without referer and agent",
        template: None,
    },
    Known {
        format: Format::JsonLines,
        names: &["json", "json_lines", "caddy", "traefik", "cloudflare"],
        title: "JSON lines",
        writers: "Caddy, Traefik, Cloudflare Logpush, CloudFront, nginx with JSON, applications",
        template: None,
    },
    Known {
        format: Format::W3c,
        names: &["w3c", "iis", "cloudfront"],
        title: "W3C extended log",
        writers: "IIS, Amazon CloudFront; needs the line `#Fields:`",
        template: None,
    },
    Known {
        format: Format::AwsAlb,
        names: &["alb", "aws_alb"],
        title: "AWS Application Load Balancer log",
        writers: "AWS Application Load Balancer",
        template: Some(
            "$type $time_iso8601 $elb $remote_addr:$remote_port $target $request_processing_time \
             $target_processing_time $response_processing_time $status $target_status $request_length $bytes_sent \
             \"$request\" \"$http_user_agent\"",
        ),
    },
    Known {
        format: Format::AwsElb,
        names: &["elb", "aws_elb"],
        title: "AWS Classic Load Balancer log",
        writers: "AWS Classic Load Balancer",
        template: Some(
            "$time_iso8601 $elb $remote_addr:$remote_port $target $request_processing_time $target_processing_time \
             $response_processing_time $status $target_status $request_length $bytes_sent \"$request\"",
        ),
    },
    Known {
        format: Format::AwsS3,
        names: &["s3", "aws_s3"],
        title: "Amazon S3 log",
        writers: "Amazon S3 server access logs",
        template: Some(
            "$bucket_owner $bucket [$time_local] $remote_addr $remote_user $request_id $operation $key \"$request\" \
             $status $error_code $bytes_sent $object_size $total_time $turn_around_time \"$http_referer\" \
             \"$http_user_agent\"",
        ),
    },
    Known {
        format: Format::Haproxy,
        names: &["haproxy"],
        title: "HAProxy HTTP log",
        writers: "HAProxy with `option httplog`",
        template: Some(
            "$remote_addr:$remote_port [$time_local] $frontend $backend $timers $status $bytes_sent $request_cookie \
             $response_cookie $termination_state $connections $queues \"$request\"",
        ),
    },
    Known {
        format: Format::Envoy,
        names: &["envoy"],
        title: "Envoy log",
        writers: "Envoy's default format",
        template: Some(
            "[$time_iso8601] \"$request\" $status $response_flags $request_length $bytes_sent $duration \
             $upstream_time \"$http_x_forwarded_for\" \"$http_user_agent\" \"$request_id\" \"$host\" \
             \"$upstream_host\"",
        ),
    },
    Known {
        format: Format::Istio,
        names: &["istio"],
        title: "Istio log",
        writers: "Istio's default format",
        template: Some(
            "[$time_iso8601] \"$request\" $status $response_flags $response_details $connection_details \
             \"$upstream_failure\" $request_length $bytes_sent $duration $upstream_time \"$http_x_forwarded_for\" \
             \"$http_user_agent\" \"$request_id\" \"$host\" \"$upstream_host\"",
        ),
    },
    Known {
        format: Format::Gin,
        names: &["gin"],
        title: "Gin log",
        writers: "Gin's default logger",
        template: Some("[GIN] $date - $time |$status|$duration|$remote_addr|$request_method\"$request_uri\""),
    },
    Known {
        format: Format::Squid,
        names: &["squid"],
        title: "Squid log",
        writers: "Squid's native format",
        template: Some(
            "$msec $duration $remote_addr $result/$status $bytes_sent $request_method $request_uri $remote_user \
             $hierarchy/$peer $content_type",
        ),
    },
    Known {
        format: Format::Uwsgi,
        names: &["uwsgi"],
        title: "uWSGI log",
        writers: "uWSGI's default format",
        template: Some(
            "[pid: $worker] $remote_addr ($remote_user) {$variables} [$time_local] $request_method $request_uri => \
             generated $bytes_sent bytes in $duration ($server_protocol $status)",
        ),
    },
    Known {
        format: Format::Granian,
        names: &["granian"],
        title: "Granian log",
        writers: "Granian's default format, with --access-log",
        template: Some("[$time_iso8601] $remote_addr - \"$request\" $status $duration"),
    },
    Known {
        format: Format::Csv,
        names: &["csv", "tsv"],
        title: "table",
        writers: "CSV and TSV exports; the header must name the time, see --time-field",
        template: None,
    },
];

impl Format {
    /// Returns the name that the report uses.
    pub(crate) fn title(self) -> &'static str {
        KNOWN.iter().find(|known| known.format == self).map_or("log in the format of --format", |known| known.title)
    }

    /// Returns the name that `--format` accepts. The template of `--format` has none.
    pub(crate) fn name(self) -> Option<&'static str> {
        KNOWN.iter().find(|known| known.format == self).map(|known| known.names[0])
    }

    /// Returns whether `--format` selects the same lines with either format.
    pub(crate) fn is_read_like(self, other: Format) -> bool {
        let has_common_start = |format| matches!(format, Format::Common | Format::Combined);
        self == other || (has_common_start(self) && has_common_start(other))
    }

    /// Finds a format by one of its names.
    pub(crate) fn named(name: &str) -> Option<Format> {
        let name = name.replace('-', "_").to_ascii_lowercase();
        KNOWN.iter().find(|known| known.names.contains(&&name[..])).map(|known| known.format)
    }
}

/// Lists the formats with their writers, one a line.
pub(crate) struct List;

impl fmt::Display for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        KNOWN.iter().try_for_each(|known| writeln!(f, "  {:10} {}", known.names[0], known.writers))
    }
}
