//! Lines whose values have names: those of a template, and of logs with a header line.

use super::names::{self, FORWARDED, TIMES};
use super::request::Part;
use super::{Fault, Record, time};
use crate::field::Field;

/// Maps the requested fields to a line's columns.
#[derive(Debug)]
pub(super) struct Columns {
    /// Columns that can hold the time.
    times: Vec<usize>,
    /// Columns of the date and of the time of day, if these are separate.
    date_and_time: Option<(usize, usize)>,
    /// For each requested field: its candidate columns, and whether it is the client's address.
    places: Vec<(Vec<(usize, Part)>, bool)>,
    /// The column of `X-Forwarded-For`.
    forwarded: Option<usize>,
}

impl Columns {
    /// Finds the columns by their names.
    pub(super) fn new(names: &[String], fields: &[Field], time_field: Option<&str>) -> Columns {
        Columns::found_by(|wanted| names.iter().position(|name| name == wanted), fields, time_field)
    }

    /// Finds the columns with a function that returns the place of a name.
    pub(super) fn found_by(
        position: impl Fn(&str) -> Option<usize>,
        fields: &[Field],
        time_field: Option<&str>,
    ) -> Columns {
        let date_and_time = position("date").zip(position("time")).filter(|_| time_field.is_none());
        let times = time_field.as_ref().map_or(TIMES, std::slice::from_ref);
        let columns = |field: &Field| {
            let places = names::places(field).into_iter().filter_map(|(name, part)| Some((position(name)?, part)));
            (places.collect(), *field == Field::Ip(None))
        };
        Columns {
            times: times.iter().filter_map(|name| position(name)).collect(),
            date_and_time,
            places: fields.iter().map(columns).collect(),
            forwarded: FORWARDED.iter().find_map(|name| position(name)),
        }
    }

    /// Returns whether a column can hold the time.
    pub(super) fn has_time(&self) -> bool {
        self.date_and_time.is_some() || !self.times.is_empty()
    }

    /// Returns the first column that the time is read from.
    pub(super) fn time_column(&self) -> Option<usize> {
        self.date_and_time.map(|(date, _)| date).or(self.times.first().copied())
    }

    /// Reads the time of a table's row. There a column `date` or `time` can hold all of it, though both exist.
    pub(super) fn time_in_cells(
        &self,
        values: &[&[u8]],
        mut read: impl FnMut(&[u8]) -> Result<u64, Fault>,
    ) -> Result<u64, Fault> {
        let joined = self.date_and_time.map(|(date, time)| [values[date], b" ", values[time]].concat());
        let mut best = Err(Fault::NoTime);
        for text in joined.as_deref().into_iter().chain(self.times.iter().map(|&column| values[column])) {
            match (read(text), &best) {
                (Ok(unix_ms), _) if time::is_likely(unix_ms) => return Ok(unix_ms),
                (next @ Err(Fault::Fatal(_)), _) | (next, Err(Fault::NoTime)) => best = next,
                _ => {}
            }
        }
        best
    }

    /// Fills a record from the values of a line, which are in the order of the names.
    pub(super) fn read(&self, values: &[&[u8]], record: &mut Record) -> Result<(), Fault> {
        record.start(match self.date_and_time {
            Some((date, time)) => time::any(&[values[date], b" ", values[time]].concat())?,
            None => time::first(self.times.iter().map(|&column| time::any(values[column])))?,
        });
        self.push_fields(values, record);
        Ok(())
    }

    /// Adds the requested fields to a record whose time is already set.
    pub(super) fn push_fields(&self, values: &[&[u8]], record: &mut Record) {
        for (places, is_client) in &self.places {
            let mut found = places.iter().filter_map(|&(column, part)| part.of(values[column]));
            let value = found.find(|value| super::is_value(value));
            if *is_client {
                record.push_client(value, || self.forwarded.map(|column| values[column]));
            } else {
                record.push(value);
            }
        }
    }
}
