// SPDX-License-Identifier: Apache-2.0
//
// Parses "DATE [TIME] [ZONE]". Like cftime, it ignores what follows, but only if that has no digits
// other than zeros. Each take_ function advances `*at` past what it has recognized.

#include "engine/ops/time/date_text.h"

#include <string.h>
#include <strings.h>

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define BLANKS " \t\r\n"
#define DATE_SEPARATORS BLANKS "-/.,\\"
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static const char *const months[] = {"january",  "february", "march",  "april",     "may",
                                     "june",     "july",     "august", "september", "october",
                                     "november", "december", NULL};
static const char *const weekdays[] = {"monday", "tuesday",  "wednesday", "thursday",
                                       "friday", "saturday", "sunday",    NULL};

// A year, a month or a day.
struct field {
    int value;
    int digits; // 0 for the name of a month
};

static void
take_all(const char **at, const char *characters)
{
    *at += strspn(*at, characters);
}

static bool
take_one(const char **at, const char *characters)
{
    const bool is_there = strspn(*at, characters) > 0;
    *at += is_there;
    return is_there;
}

// Takes one of the words, or at least its first three letters, in any case. Returns its position
// from 1, or 0.
static int
take_word(const char **at, const char *const *words)
{
    const size_t length = strspn(*at, LETTERS);
    for (int i = 0; words[i] != NULL; i++) {
        if ((length >= 3 || length == strlen(words[i])) &&
            strncasecmp(*at, words[i], length) == 0) {
            *at += length;
            return i + 1;
        }
    }
    return 0;
}

// Returns the number of digits taken.
static int
take_number(const char **at, int digits_max, int *number)
{
    int digits = 0;
    for (*number = 0; digits < digits_max && **at >= '0' && **at <= '9'; digits++) {
        *number = 10 * *number + (*(*at)++ - '0');
    }
    return digits;
}

// Takes one of the separators together with a number, or nothing.
static bool
take_after(const char **at, const char *separators, int *number)
{
    return **at != '\0' && strspn(*at + 1, DIGITS) > 0 && take_one(at, separators) &&
           take_number(at, 2, number) > 0;
}

static int
take_sign(const char **at)
{
    return take_one(at, "-") ? -1 : take_one(at, "+");
}

static bool
starts_with_clock(const char *text)
{
    const size_t digits = strspn(text, DIGITS);
    return digits > 0 && digits <= 2 && text[digits] == ':';
}

// Returns billionths.
static int
take_fraction(const char **at)
{
    int fraction = 0;
    if (take_one(at, ".,")) {
        for (int digits = take_number(at, 9, &fraction); digits < 9; digits++) {
            fraction *= 10;
        }
        take_all(at, DIGITS);
    }
    return fraction;
}

// Takes h[:m[:s]], hhmm[ss] or a form such as 4h05m06s. The last field may have a fraction.
static void
take_clock(const char **at, tess_date *date)
{
    const size_t digits = strspn(*at, DIGITS);
    take_number(at, 2, &date->hour);
    if (digits == 4 || digits == 6) {
        take_number(at, 2, &date->minute);
        date->nanosecond = take_number(at, 2, &date->second) > 0 ? take_fraction(at) : 0;
    } else if (take_after(at, ":hH", &date->minute)) {
        const int64_t unit_seconds = take_after(at, ":mM", &date->second) ? 1 : 60;
        const int64_t rest_ns = unit_seconds * take_fraction(at);
        date->second += (int)(rest_ns / 1000000000);
        date->nanosecond = (int)(rest_ns % 1000000000);
    }
    take_word(at, WORDS("h", "m", "s"));
}

static void
take_half_of_day(const char **at, tess_date *date)
{
    const char *next = *at + strspn(*at, BLANKS);
    const bool is_afternoon = strspn(next, "pP") > 0;
    if (date->hour <= 12 && take_one(&next, "aApP")) {
        take_one(&next, ".");
        if (take_one(&next, "mM")) {
            date->hour = date->hour % 12 + (is_afternoon ? 12 : 0);
            *at = next + (*next == '.');
        }
    }
}

// Returns false if there is no time. A hyphen begins a zone, unless seconds follow.
static bool
take_time(const char **at, struct tsi_date_text *parsed)
{
    const char *start = *at + strspn(*at, BLANKS ",;_:/");
    start += *start == '-' && start == *at && strchr(start, ':') != strrchr(start, ':');
    take_word(&start, WORDS("t", "at"));
    take_all(&start, BLANKS);
    if (strspn(start, DIGITS) == 0) {
        return false;
    }
    const bool is_usual = start == *at + 1 && starts_with_clock(start);
    tess_date *date = &parsed->date;
    *at = start;
    take_clock(at, date);
    const int hour = date->hour;
    const size_t length = (size_t)(*at - start);
    const bool has_seconds = memchr(start, ':', length) != memrchr(start, ':', length);
    const bool is_plain =
        is_usual && strspn(start, has_seconds ? DIGITS ":." : DIGITS ":") >= length;
    take_half_of_day(at, date);
    // cftime stops reading at any other form of time.
    parsed->is_ambiguous |=
        date->hour != hour || (!is_plain && strpbrk(start, "123456789") != NULL);
    return true;
}

// An offset is h, hh, hmm, hhmm or hh:mm. pandas reverses its sign after "UTC", and takes it for a
// time if it directly follows the date.
static bool
take_zone(const char **at, bool has_time, struct tsi_date_text *parsed)
{
    const char *start = *at;
    take_all(at, BLANKS "(");
    const bool is_named = take_word(at, WORDS("t", "z", "ut", "utc", "gmt")) > 0;
    take_all(at, BLANKS ")");
    const bool is_near = *at <= start + 1;
    const int sign = take_sign(at);
    int hours = 0;
    int minutes = 0;
    const int digits = sign != 0 ? take_number(at, 4, &hours) : 0;
    if (digits == 0) {
        return sign == 0;
    }
    if (digits > 2) {
        minutes = hours % 100;
        hours /= 100;
    } else {
        take_after(at, ":", &minutes);
    }
    parsed->offset_minutes = sign * (60 * hours + minutes);
    if (parsed->offset_minutes != 0) {
        parsed->is_ambiguous |= is_named || !is_near || digits == 3 || (!has_time && *start == '+');
        parsed->is_ambiguous |= strspn(start - 1, DIGITS) == 0;
    }
    take_all(at, BLANKS);
    take_word(at, WORDS("utc", "gmt"));
    return hours < 24 && minutes < 60;
}

static bool
take_field(const char **at, struct field *field)
{
    const char *next = *at + strspn(*at, DATE_SEPARATORS);
    take_word(&next, WORDS("of"));
    take_all(&next, BLANKS);
    if (starts_with_clock(next) && next > *at && next[-1] == ' ') {
        return false;
    }
    field->digits = take_number(&next, 9, &field->value);
    if (field->digits > 0) {
        take_word(&next, WORDS("st", "nd", "rd", "th"));
    } else if ((field->value = take_word(&next, months)) == 0) {
        return false;
    }
    *at = next;
    return true;
}

// The year comes first, unless only the last field has four digits. As in pandas, the month then
// precedes the day if that is possible.
static bool
arrange_fields(const struct field *fields, int count, struct tsi_date_text *parsed)
{
    const bool ends_with_year = count > 1 && fields[count - 1].digits == 4 && fields[0].digits <= 2;
    const struct field year = fields[ends_with_year ? count - 1 : 0];
    const struct field first = count > 1 ? fields[!ends_with_year] : (struct field){1, 1};
    const struct field second = count > 2 ? fields[1 + !ends_with_year] : (struct field){1, 1};
    const bool is_day_first =
        count == 3 && (second.digits == 0 || (ends_with_year && first.value > 12));
    const struct field month = is_day_first ? second : first;
    const struct field day = is_day_first ? first : second;
    parsed->date.year = year.value;
    parsed->date.month = month.value;
    parsed->date.day = day.value;
    parsed->is_ambiguous |= ends_with_year && month.digits > 0;
    return year.digits >= (month.digits > 0 ? 1 : 4) && (count > 1 || year.digits <= 4) &&
           month.digits <= 2 && day.digits > 0 && day.digits <= 2;
}

// Takes 2001Q2 or 2Q2001.
static bool
take_quarter(const char **at, tess_date *date)
{
    const char *next = *at;
    int numbers[2];
    const int digits = take_number(&next, 4, &numbers[0]);
    take_one(&next, "-");
    if (!take_one(&next, "qQ") || digits + take_number(&next, 4, &numbers[1]) != 5) {
        return false;
    }
    *date =
        (tess_date){.year = numbers[digits != 4], .month = 3 * numbers[digits == 4] - 2, .day = 1};
    *at = next;
    return true;
}

// Also takes a time that comes before the year, as in "Feb 3 04:05:06 UTC 2001".
static bool
take_date(const char **at, bool *has_time, struct tsi_date_text *parsed)
{
    tess_date *date = &parsed->date;
    const size_t digits = strspn(*at, DIGITS);
    const bool is_long_year = (*at)[digits] == '-' && strchr(*at + digits + 1, '-') != NULL &&
                              !starts_with_clock(*at + digits + 1);
    if (digits >= 8 && digits <= 14 && digits % 2 == 0 && !is_long_year) {
        take_number(at, 4, &date->year);
        take_number(at, 2, &date->month);
        take_number(at, 2, &date->day);
        return true;
    }
    if (take_quarter(at, date)) {
        return true;
    }
    const int sign = take_sign(at);
    struct field fields[3] = {0};
    int count = 0;
    while (count < 3 && take_field(at, &fields[count])) {
        count++;
    }
    if (count == 2 && fields[0].digits + fields[1].digits <= 2 && !*has_time &&
        take_time(at, parsed)) {
        *has_time = true;
        if (!take_zone(at, true, parsed)) {
            return false;
        }
        count += take_field(at, &fields[count]);
    }
    const bool is_valid = arrange_fields(fields, count, parsed);
    date->year *= sign < 0 ? -1 : 1;
    return is_valid && (count == 3 || **at == '\0' || strspn(*at, BLANKS "TZ+") > 0);
}

bool
tsi_date_text_parse(const char *text, struct tsi_date_text *parsed)
{
    const char *at = text + strspn(text, BLANKS "'\"");
    *parsed = (struct tsi_date_text){0};
    bool has_time = starts_with_clock(at) && take_time(&at, parsed);
    take_word(&at, weekdays);
    take_all(&at, BLANKS ",");
    if (!take_date(&at, &has_time, parsed)) {
        return false;
    }
    // xarray pads a short year only if the text has no four digits in a row.
    for (const char *rest = at;
         *rest != '\0' && strspn(text, DIGITS) <= 2 && parsed->date.year < 100; rest++) {
        parsed->is_ambiguous |= strspn(rest, DIGITS) >= 4;
    }
    has_time = has_time || take_time(&at, parsed);
    if (!take_zone(&at, has_time, parsed)) {
        return false;
    }
    // pandas takes a zone "0:00" for the time.
    const tess_date *date = &parsed->date;
    parsed->is_ambiguous |= strchr(at, '0') != NULL && date->hour + date->minute + date->second > 0;
    take_all(&at, BLANKS "0:.,;-'\"");
    parsed->is_ambiguous |= *at != '\0';
    return strpbrk(at, "123456789") == NULL;
}
