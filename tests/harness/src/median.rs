//! The median of measurements. `tests/load/peers`, a workspace of its own, also compiles this file.

/// The middle value, or the mean of the two middle ones. Not a number if there are none.
pub fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        count => values[(count - 1) / 2].midpoint(values[count / 2]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_even_number_of_values_has_the_mean_of_the_middle_ones() {
        assert_eq!(
            [median([9.0, 1.0, 2.0]), median([9.0, 1.0, 2.0, 3.0])],
            [2.0, 2.5]
        );
        assert!(median([]).is_nan());
    }
}
